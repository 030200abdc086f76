/** Lists an address's transactions outside the mesh: the index has their hashes, and the node their content. */
import { Chain } from "../../chain.js";
import type { OtherRow } from "../../other-transactions.js";
import { OTHERS_FROM, readMeta } from "../../schema.js";
import { unindexedLines } from "../../unindexed.js";
import type { ViewContext } from "../../view.js";
import type { RecentTransactions } from "./view.js";

/** Number of transactions in one answer. */
export const PAGE = 100;

/** @param cursor `next` of the previous answer */
export async function recentOf(
  context: ViewContext,
  address: string,
  cursor: number = Number.MAX_SAFE_INTEGER,
): Promise<RecentTransactions> {
  const { database, endpoint, status } = context;
  const sql = "SELECT * FROM others WHERE address = ? AND id < ? ORDER BY id DESC LIMIT ?";
  const found = database.all<OtherRow>(sql, address, cursor, PAGE + 1);
  const rows = found.slice(0, PAGE);
  const [oldest, hasMore] = [rows.at(-1), found.length > PAGE];
  const recordedFrom = Number(readMeta(database, OTHERS_FROM) ?? status().block + 1);
  const sent = await new Chain(endpoint).transactions(rows.map(({ hash }) => hash));
  const known = rows.flatMap(({ block, time }, i) => (sent[i] === undefined ? [] : { ...sent[i], block, time }));
  return {
    fromBlock: oldest !== undefined && (hasMore || oldest.isCut === 1) ? oldest.block : recordedFrom,
    transactions: await unindexedLines(context, known),
    dropped: rows.length - known.length,
    next: hasMore ? oldest?.id : undefined,
  };
}
