/**
 * Finds the transaction that has used a nonce. A missing receipt shows nothing, since a node may lag or may not have
 * indexed the block, so the transaction is read from its block.
 */
import { transactionsIn } from "./block-transactions.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { timedBlock } from "./finality.js";
import { NO_FINAL_TAG } from "./refusal-words.js";
import { hexNumber } from "./source.js";

/** Depth at which a block counts as final on a chain without the tag `finalized`. */
const FINAL_DEPTH = 64;

export interface NonceUse {
  readonly hash: string;
  readonly block: number;
}

/**
 * Returns the account's transaction with this nonce in the blocks up to `last`; undefined if the node shows none. The
 * search goes backwards in growing steps, because nodes keep only recent state.
 * @throws errors of the endpoint
 */
export async function nonceUse(
  endpoint: Endpoint,
  account: string,
  nonce: number,
  last: number,
): Promise<NonceUse | undefined> {
  const isUsedAt = async (block: number): Promise<boolean> =>
    block >= 0 && Number(await endpoint.send("eth_getTransactionCount", [account, hexNumber(block)])) > nonce;
  if (!(await isUsedAt(last))) return undefined;
  let [unused, used] = [last - 1, last];
  while (await isUsedAt(unused)) [unused, used] = [Math.max(-1, unused - 2 * (used - unused)), unused];
  while (used - unused > 1) {
    const middle = Math.floor((unused + used) / 2);
    if (await isUsedAt(middle)) used = middle;
    else unused = middle;
  }
  const [found] = await transactionsIn(endpoint, used, { from: account.toLowerCase(), nonce: hexNumber(nonce) });
  return found && { hash: found.hash, block: used };
}

/** Returns the number of the newest block that no reorganisation removes. @throws errors of the endpoint */
export async function finalNumber(endpoint: Endpoint): Promise<number> {
  try {
    return (await timedBlock(endpoint, "finalized")).number;
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error;
    // Other refusals, such as a rate limit, say nothing about the chain, whose final block may be far deeper.
    const lacksTag = error.code === "rpc" && NO_FINAL_TAG.test(String(error.details["message"]));
    if (!lacksTag && error.code !== "behind") throw error;
    return (await endpoint.newestBlock()) - FINAL_DEPTH;
  }
}
