/**
 * Records which transactions outside the mesh concern an address, since nodes have no index by address. Only their hashes
 * are stored, and only the newest, so that the traffic of a public chain cannot fill the disk.
 */
import type { Value } from "../base/runtime/sqlite.js";
import type { ChainBlock, ChainTransaction } from "./chain.js";
import type { Database } from "./database.js";
import { OTHERS_FROM, readMeta, rowNumber, writeMeta } from "./schema.js";

export interface OtherLimits {
  /** Number of entries that are kept. A transaction has one for its sender, and one for its recipient. */
  readonly all: number;
  /** Number of entries to which busy addresses are cut first, so that they do not displace a quiet contract. */
  readonly ofAddress: number;
}

export const OTHER_LIMITS: OtherLimits = { all: 100_000, ofAddress: 1_000 };

export interface OtherRow {
  readonly id: number;
  readonly hash: string;
  readonly block: number;
  readonly time: number;
  /** 1 if earlier entries of the address were deleted. */
  readonly isCut: number;
}

/** Returns a transaction's rows of the table `others`. @param created address of the contract that it deployed */
export function otherRows(
  { number, time }: ChainBlock,
  { hash, position, from, to }: ChainTransaction,
  created: string | undefined,
): Value[][] {
  const id = rowNumber(number, position, "transaction");
  return [...new Set([from, to ?? created ?? from])].map((address) => [address, id, hash, number, time, 0]);
}

/** Stores the rows of consecutive blocks. @param first number of the first of these blocks */
export function storeOthers(database: Database, first: number, rows: readonly Value[][]): void {
  if (readMeta(database, OTHERS_FROM) === undefined) writeMeta(database, OTHERS_FROM, String(first));
  database.insert("OR REPLACE INTO others", rows);
}

/** Deletes entries if there are too many: first the old ones of busy addresses, and then the oldest of all. */
export function trimOthers(database: Database, { all, ofAddress }: OtherLimits = OTHER_LIMITS): void {
  const newestExcess = (): number | undefined =>
    database.get<OtherRow>("SELECT block FROM others ORDER BY block DESC LIMIT 1 OFFSET ?", all)?.block;
  if (newestExcess() === undefined) return;
  database.transaction(() => {
    const busy = "SELECT address FROM others GROUP BY address HAVING count(*) > ?";
    for (const { address } of database.all<{ address: string }>(busy, ofAddress)) {
      const oldestKept = "SELECT id FROM others WHERE address = ? ORDER BY id DESC LIMIT 1 OFFSET ?";
      const { id } = database.get<OtherRow>(oldestKept, address, ofAddress - 1) as OtherRow;
      database.run("DELETE FROM others WHERE address = ? AND id < ?", address, id);
      database.run("UPDATE others SET isCut = 1 WHERE address = ? AND id = ?", address, id);
    }
    const block = newestExcess();
    if (block === undefined) return;
    database.run("DELETE FROM others WHERE block <= ?", block);
    writeMeta(database, OTHERS_FROM, String(block + 1));
  });
}
