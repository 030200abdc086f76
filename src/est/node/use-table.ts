/** The database table of single uses. */
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";
import type { CertificateSlot } from "../../ca/node/issuing/certificate-slot.js";

export const USES_SCHEMA = [
  `CREATE TABLE IF NOT EXISTS uses (what BLOB PRIMARY KEY, request BLOB NOT NULL, at INTEGER NOT NULL,
    until INTEGER NOT NULL, period INTEGER, k INTEGER, notBefore INTEGER) WITHOUT ROWID`,
  "CREATE INDEX IF NOT EXISTS uses_by_end ON uses (until)",
];

export interface Use {
  /** Time of the first use, seconds since 1970. */
  readonly at: number;
  readonly until: number;
  /** SHA-256 of the request that used the value. */
  readonly request: Uint8Array;
  /** The period, counter and start time of the certificate for which this member has sent a signature share. */
  readonly terms: CertificateSlot | undefined;
}

export type UseRow = Omit<Use, "terms"> & { readonly what: Uint8Array } & (
    CertificateSlot | Readonly<Record<keyof CertificateSlot, null>>
  );

export function useOf(row: UseRow): Use {
  const terms = row.period === null ? undefined : { period: row.period, k: row.k, notBefore: row.notBefore };
  return { at: row.at, until: row.until, request: row.request, terms };
}

export function insertUse(store: SqliteStore, what: Uint8Array, { request, at, until, terms }: Use): void {
  store
    .statement("INSERT OR REPLACE INTO uses VALUES (?, ?, ?, ?, ?, ?, ?)")
    .run(what, request, at, until, terms?.period ?? null, terms?.k ?? null, terms?.notBefore ?? null);
}
