/** Migrates the records of single use that earlier versions stored in a folder of their own, as a journal or a database. */
import { existsSync } from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { syncFolder } from "../../base/runtime/atomic-file.js";
import { openJournal } from "../../base/runtime/journal.js";
import { SqliteStore } from "../../base/runtime/sqlite-store.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { USES_SCHEMA, type UseRow, insertUse } from "./use-table.js";

/** Records that a migration copies in one write. */
const SLICE = 1_024;

/**
 * Record layout in older versions' journal: u48 time of use | u48 until | used value, 32 bytes | SHA-256 of the request
 */
const RECORD_LENGTH = 6 + 6 + 32 + 32;

/**
 * Copies the records of the folder `earlier` to the store, and removes the folder. A crash restarts the migration.
 * @throws SwarmkeepError `journal-damaged`, `database-failed`
 */
export async function migrateUses(store: SqliteStore, earlier: string): Promise<void> {
  const copied = `${earlier}.copied`;
  await rm(copied, { recursive: true, force: true });
  if (!existsSync(earlier)) return;
  const names = await readdir(earlier);
  if (names.some((name) => name.endsWith(".journal"))) await copyJournal(store, earlier);
  if (names.includes("uses.sqlite")) await copyDatabase(store, join(earlier, "uses.sqlite"));
  // Rename before deleting: a partly deleted journal is unreadable, and migrating it again would overwrite newer
  // records.
  await rename(earlier, copied);
  await syncFolder(dirname(earlier));
  await rm(copied, { recursive: true, force: true });
}

/** Deletes the records of requests, which versions up to 0.4.0 kept beside their claims. The claims replace them. */
export async function dropRequestUses(store: SqliteStore): Promise<void> {
  await store.write(() => store.statement("DELETE FROM uses INDEXED BY uses_of_requests WHERE what = request").run());
}

async function copyDatabase(store: SqliteStore, path: string): Promise<void> {
  const source = await SqliteStore.open(path, USES_SCHEMA.join(";"));
  try {
    const after = source.statement("SELECT * FROM uses WHERE what > ? ORDER BY what LIMIT ?");
    for (let last: Uint8Array | undefined = Uint8Array.of(0); last !== undefined;) {
      const rows = after.all(last, SLICE) as UseRow[];
      await store.write(() => rows.map((row) => insertUse(store, row.what, row)));
      last = rows.at(-1)?.what;
    }
  } finally {
    await source.close();
  }
}

async function copyJournal(store: SqliteStore, folder: string): Promise<void> {
  const journal = await openJournal(folder);
  const slice: Buffer[] = [];
  const copy = (): Promise<void> =>
    store.write(() => {
      for (const record of slice.splice(0)) {
        const [at, until] = [record.readUIntBE(0, 6), record.readUIntBE(6, 6)];
        insertUse(store, record.subarray(12, 44), { at, until, request: record.subarray(44) });
      }
    });
  try {
    for await (const { payload } of journal.replay()) {
      if (payload.length !== RECORD_LENGTH) throw damaged(payload.length);
      if (slice.push(Buffer.from(payload)) === SLICE) await copy();
    }
    await copy();
  } finally {
    await journal.close();
  }
}

function damaged(length: number): SwarmkeepError {
  return new SwarmkeepError(`a record of a used code has ${length} bytes instead of ${RECORD_LENGTH}`, {
    kind: "environment",
    code: "journal-damaged",
    advice: "Restore the folder `uses` from a backup of this validator.",
  });
}
