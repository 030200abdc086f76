/**
 * Limits the size of the index, the explorer's database. Nearly all its rows are empty blocks, revocation heads and
 * checkpoints, which accumulate even in an idle mesh, so only the newest of these are kept. SQLite reuses the freed
 * pages.
 */
import type { Database } from "./database.js";
import { readMeta, rowNumber, writeMeta } from "./schema.js";

/** Number of newest blocks, heads and checkpoints that are kept: two years of a head every ten minutes. */
export const USUAL_RETAINED = 100_000;
/** Metadata key for the block below which heads and checkpoints were removed. */
const REMOVED_BELOW = "removedBelow";
const POSTINGS = [
  ["HeadPosted", "postHead"],
  ["CheckpointPosted", "postCheckpoint"],
] as const;

/**
 * Deletes all but the newest `retained` heads and checkpoints, and older blocks that have no other activity of the
 * mesh.
 * @param tip number of the newest block
 */
export function trimIndex(database: Database, tip: number, retained: number): void {
  database.transaction(() => {
    for (const [name, method] of POSTINGS) {
      const sql = "SELECT block FROM events WHERE name = ? ORDER BY id DESC LIMIT 1 OFFSET ?";
      const block = database.get<{ block: number }>(sql, name, retained - 1)?.block;
      if (block !== undefined) removePostings(database, name, method, block);
    }
    database.run("DELETE FROM blocks WHERE number <= ? AND ours = 0 AND events = 0", tip - retained);
  });
  // Flush SQLite's write-ahead log now. Otherwise it would grow to its limit of 64 MB, which is useful only while the
  // index is first built.
  database.exec("PRAGMA wal_checkpoint(PASSIVE)");
}

/**
 * Deletes, in blocks below `before`, the events called `name` and the transactions that call `method`, including failed
 * ones.
 */
function removePostings(database: Database, name: string, method: string, before: number): void {
  const from = Number(readMeta(database, `${REMOVED_BELOW} ${name}`) ?? 0);
  const ids = [rowNumber(from, 0, "transaction"), rowNumber(before, 0, "transaction")] as const;
  for (const [table, condition, value, counter] of [
    ["events", "name = ?", name, "events"],
    ["transactions", "method = ?", method, "ours"],
  ] as const) {
    const rows = `FROM ${table} WHERE id >= ? AND id < ? AND ${condition}`;
    for (const { id, block } of database.all<{ id: number; block: number }>(
      `SELECT id, block ${rows}`,
      ...ids,
      value,
    )) {
      database.run(`UPDATE blocks SET ${counter} = ${counter} - 1 WHERE number = ?`, block);
      database.run("DELETE FROM mentions WHERE block = ? AND id = ?", block, id);
    }
    database.run(`DELETE ${rows}`, ...ids, value);
  }
  writeMeta(database, `${REMOVED_BELOW} ${name}`, String(before));
}
