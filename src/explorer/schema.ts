/**
 * The core tables: blocks, the mesh's transactions and events, and the entities that they mention. Views add their own
 * tables. Each row belongs to a block, so that a reorganisation removes exactly the affected rows. The index is the
 * explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import type { Database } from "./database.js";

/** Increased when tables change: an index that `index-migration.ts` does not migrate is copied, and rebuilt from the chain. */
export const INDEX_FORMAT = 16;

/**
 * Rows are numbered in the order of the chain: block * 2^20 + twice the position in the block, plus one for events, so
 * that numbers are unique in lists with both.
 */
const PLACES = 2 ** 20;

export function rowNumber(block: number, place: number, source: "event" | "transaction"): number {
  return block * PLACES + 2 * place + (source === "event" ? 1 : 0);
}

/**
 * SQL condition for calls that carry a fresh committee signature, and so show that the committee can sign. Grants and
 * admissions are left out, since they may be submitted days after signing.
 */
const SIGNED =
  "ok = 1 AND method IN ('postHead', 'postCheckpoint', 'postBeacon', 'revoke', 'activate', 'activateRekey', 'activateRecovery')";

/** The newest transaction with a signature of the swarm. */
export const NEWEST_SIGNED = `SELECT * FROM transactions INDEXED BY transactionsSigned WHERE ${SIGNED} ORDER BY id DESC LIMIT 1`;

/** The only table that is the same in all formats. */
export const META_TABLE = "CREATE TABLE IF NOT EXISTS meta (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;";

export const CORE_TABLES = `
${META_TABLE}

CREATE TABLE IF NOT EXISTS blocks (
  number INTEGER PRIMARY KEY, hash TEXT NOT NULL, parent TEXT NOT NULL, time INTEGER NOT NULL,
  gasUsed INTEGER NOT NULL, gasLimit INTEGER NOT NULL, transactions INTEGER NOT NULL, ours INTEGER NOT NULL, events INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS blocksByHash ON blocks (hash);
CREATE INDEX IF NOT EXISTS blocksWithOurs ON blocks (number) WHERE ours > 0;
CREATE INDEX IF NOT EXISTS blocksUsed ON blocks (number) WHERE transactions > 0;

CREATE TABLE IF NOT EXISTS transactions (
  id INTEGER PRIMARY KEY, hash TEXT NOT NULL, block INTEGER NOT NULL, time INTEGER NOT NULL, sender TEXT NOT NULL,
  recipient TEXT, contract TEXT, method TEXT, args TEXT NOT NULL, value TEXT NOT NULL, ok INTEGER NOT NULL,
  gasUsed INTEGER NOT NULL, gasPrice TEXT NOT NULL, purpose TEXT NOT NULL, day INTEGER NOT NULL, isRoutine INTEGER NOT NULL
);
CREATE UNIQUE INDEX IF NOT EXISTS transactionsByHash ON transactions (hash);
CREATE INDEX IF NOT EXISTS transactionsByDay ON transactions (day, purpose, gasUsed, gasPrice, time);
CREATE INDEX IF NOT EXISTS transactionsByGas ON transactions (gasUsed, id);
CREATE INDEX IF NOT EXISTS transactionsBySender ON transactions (sender, id);
CREATE INDEX IF NOT EXISTS transactionsSigned ON transactions (id) WHERE ${SIGNED};
CREATE INDEX IF NOT EXISTS transactionsNotable ON transactions (id) WHERE isRoutine = 0;

CREATE TABLE IF NOT EXISTS events (
  id INTEGER PRIMARY KEY, block INTEGER NOT NULL, time INTEGER NOT NULL, place INTEGER NOT NULL, hash TEXT NOT NULL,
  contract TEXT NOT NULL, name TEXT NOT NULL, args TEXT NOT NULL, isRoutine INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS eventsByName ON events (name, id, time);
CREATE INDEX IF NOT EXISTS eventsByContract ON events (contract, id);
CREATE INDEX IF NOT EXISTS eventsTold ON events (id) WHERE name NOT IN ('HeadPosted', 'CheckpointPosted');
CREATE INDEX IF NOT EXISTS eventsNotable ON events (id) WHERE isRoutine = 0;
CREATE INDEX IF NOT EXISTS eventsByHash ON events (hash);

CREATE TABLE IF NOT EXISTS mentions (
  kind TEXT NOT NULL, key TEXT NOT NULL, id INTEGER NOT NULL, source TEXT NOT NULL, block INTEGER NOT NULL,
  PRIMARY KEY (kind, key, id, source)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS mentionsByBlock ON mentions (block);

CREATE TABLE IF NOT EXISTS others (
  address TEXT NOT NULL, id INTEGER NOT NULL, hash TEXT NOT NULL, block INTEGER NOT NULL, time INTEGER NOT NULL,
  isCut INTEGER NOT NULL, PRIMARY KEY (address, id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS othersByBlock ON others (block);
`;

/** Removes all rows of blocks above `block`. */
export function forgetAbove(database: Database, block: number): void {
  database.run("DELETE FROM blocks WHERE number > ?", block);
  for (const table of ["mentions", "others"]) database.run(`DELETE FROM ${table} WHERE block > ?`, block);
  database.run("DELETE FROM meta WHERE name = ? AND CAST(value AS INTEGER) > ?", OTHERS_FROM, block);
  const first = rowNumber(block + 1, 0, "transaction");
  for (const table of ["transactions", "events"]) database.run(`DELETE FROM ${table} WHERE id >= ?`, first);
  if (block < 0) database.run("DELETE FROM meta WHERE name = ? OR name LIKE 'removedBelow %'", EVENTS_FROM);
}

/** Metadata key for the block from which the table `others` has the transactions outside the mesh. */
export const OTHERS_FROM = "othersFrom";

/** Metadata key for the first block after the snapshot from which the index started. */
export const EVENTS_FROM = "eventsFrom";

/** Returns the first block whose events are in the index, if it begins with a snapshot. */
export function eventsFrom(database: Database): number | undefined {
  const block = readMeta(database, EVENTS_FROM);
  return block === undefined ? undefined : Number(block);
}

export function readMeta(database: Database, name: string): string | undefined {
  return database.get<{ value: string }>("SELECT value FROM meta WHERE name = ?", name)?.value;
}

export function writeMeta(database: Database, name: string, value: string): void {
  database.run("INSERT OR REPLACE INTO meta (name, value) VALUES (?, ?)", name, value);
}

/** Metadata key for the result, as JSON, of authenticating the successor contracts that the mesh has named. */
export const NAMED_SUCCESSOR = "successor";
