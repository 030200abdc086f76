/** Opens the database of some `TableStore`s, and replaces it if it is damaged or has disappeared. */
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { makeFolder, readIfPresent, syncFolder, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import type { Logger } from "../../../base/runtime/log.js";
import { SUSPECT_SUFFIX, SqliteStore, isDamage } from "../../../base/runtime/sqlite-store.js";
import { hasContent } from "../issuing/journal-migration.js";
import { newCarriedFolder } from "./carrying.js";

/** `table-store.ts` explains both tables. */
const SCHEMA = `CREATE TABLE IF NOT EXISTS runs (kind TEXT NOT NULL, run BLOB NOT NULL, last INTEGER);
  CREATE TABLE IF NOT EXISTS readings (kind TEXT, account TEXT, read BLOB NOT NULL, listed INTEGER NOT NULL,
    unsettled BLOB NOT NULL, PRIMARY KEY (kind, account)) WITHOUT ROWID`;

export interface RecordDatabase {
  readonly store: SqliteStore;
  readonly path: string;
}

/**
 * A damaged database is treated like the folder that a restore replaces: the validator verifies and merges what can
 * still be read, and counts as restored until it has read the other members.
 * @param root the validator's data folder
 * @param name one of `RECORD_PATHS`
 * @throws SwarmkeepError for faults other than damage, such as a full disk
 */
export async function openRecordDatabase(root: string, name: string, log?: Logger): Promise<RecordDatabase> {
  const path = join(root, name, `${name}.sqlite`);
  // This file tells a lost database from one that an earlier version never had. It has the time of the last restore
  // after which the whole database was checked.
  const created = join(root, `${name}.created`);
  const [noted, restored] = [await readIfPresent(created, 64), `${(await restoredAt(root)) ?? ""}`];
  const isRestored = Buffer.from(noted ?? []).toString() !== restored;
  await makeFolder(dirname(path));
  let store = noted !== undefined && !hasContent(path) ? "it is missing or empty" : await openChecked(path, isRestored);
  if (typeof store === "string") {
    log?.error({ path }, `the database of ${name} is rebuilt from the other members: ${store}`);
    const aside = join(newCarriedFolder(root), name);
    await makeFolder(aside);
    for (const file of [`${path}-wal`, path].filter(existsSync)) await rename(file, join(aside, basename(file)));
    await syncFolder(aside);
    await rm(path + SUSPECT_SUFFIX, { force: true });
    store = await SqliteStore.open(path, SCHEMA);
    // Only a store that was checked notes later damage for the next start.
    store.expectIntact();
  }
  if (noted === undefined || isRestored) await writeAtomically(created, restored);
  return { store, path };
}

/** Returns the opened database, or a description of its damage. */
async function openChecked(path: string, isRestored: boolean): Promise<SqliteStore | string> {
  let store: SqliteStore | undefined;
  try {
    store = await SqliteStore.open(path, SCHEMA);
    store.expectIntact(isRestored ? Infinity : undefined);
    return store;
  } catch (error) {
    await store?.close().catch(() => undefined);
    if (isDamage(error)) return (error as Error).message;
    throw error;
  }
}
