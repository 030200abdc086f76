/** Stores of one-time codes without a validator around them. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { FIRST_POSITION } from "../../../src/ca/core/replication.js";
import { RECORD_PATHS } from "../../../src/ca/node/replication/carrying.js";
import { type RecordDatabase, openRecordDatabase } from "../../../src/ca/node/replication/record-database.js";
import type { TableStore } from "../../../src/ca/node/replication/table-store.js";
import { CodeStore } from "../../../src/est/node/code-store.js";
import type { Projection } from "../../../src/ledger/projection.js";
import { NOW } from "../../ca/core/fixtures.js";
import { context } from "./est-world.js";

const databases = new Map<string, RecordDatabase>();

/** Opens the codes of a validator's folder. A store that is open on that folder is closed first, as in a restart. */
export async function openCodes(folder: string, projection: Projection): Promise<CodeStore> {
  await databases.get(folder)?.store.close();
  const database = await openRecordDatabase(folder, RECORD_PATHS.codes);
  databases.set(folder, database);
  return CodeStore.open({ database, context, projection, nowSeconds: () => NOW });
}

export const databaseOf = (folder: string): RecordDatabase => databases.get(folder) as RecordDatabase;

export async function closeCodes(): Promise<void> {
  for (const { store } of databases.values()) await store.close();
  databases.clear();
}

/** Returns the first page of records of a store of codes or uses, including those that have ended but are not deleted yet. */
export async function recordsOf<T>(store: TableStore<T>): Promise<T[]> {
  const { entries } = await store.changesAfter(FIRST_POSITION, 0);
  return entries.flatMap(({ id }) => store.findId(bytesToHex(id))?.record ?? []);
}
