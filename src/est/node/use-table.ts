/** The database table of single uses. */
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";

/** Only older versions fill the last three columns. */
export const USES_SCHEMA = [
  `CREATE TABLE IF NOT EXISTS uses (what BLOB PRIMARY KEY, request BLOB NOT NULL, at INTEGER NOT NULL,
    until INTEGER NOT NULL, period INTEGER, k INTEGER, notBefore INTEGER) WITHOUT ROWID`,
  "CREATE INDEX IF NOT EXISTS uses_by_end ON uses (until)",
  // Empty except after an upgrade. It spares `dropRequestUses` a scan of the table at each start.
  "CREATE INDEX IF NOT EXISTS uses_of_requests ON uses (until) WHERE what = request",
];

export interface Use {
  /** Time of the first use, seconds since 1970. */
  readonly at: number;
  readonly until: number;
  /** SHA-256 of the request that used the value. */
  readonly request: Uint8Array;
}

export type UseRow = Use & { readonly what: Uint8Array };

export function insertUse(store: SqliteStore, what: Uint8Array, { request, at, until }: Use): void {
  store
    .statement("INSERT OR REPLACE INTO uses (what, request, at, until) VALUES (?, ?, ?, ?)")
    .run(what, request, at, until);
}
