/** Anchors before release 4 do not store the root CA's signature. It exists only in their genesis transaction. */
import type { Provider } from "ethers";

import { USUAL_RANGE } from "../block-ranges.js";
import { transactionsIn } from "../block-transactions.js";
import { INTERFACES } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { reportsPruning } from "../pruning.js";

/**
 * How many blocks after a deployment are searched for its genesis. The limit is needed because a forged contract can
 * claim any deployment block.
 */
const SEARCHED_BLOCKS = 128 * USUAL_RANGE;

/** Maximum number of byte strings in one transaction's calldata that are tried as the root CA's signature. */
const MAXIMUM_SIGNATURES = 16;

/**
 * The candidate signatures in a genesis transaction, and its block's timestamp. `out-of-reach` means that the search
 * hit its limit. A failed search never proves that the genesis is unsigned: nodes prune logs silently, and any account
 * can submit a genesis through a contract that hides the arguments.
 */
export type SubmittedGenesis =
  { readonly signatures: readonly string[]; readonly time: number } | "missing" | "out-of-reach";

/** Searches for the genesis transaction of a release 2 or 3 anchor, between its deployment and the move. */
export async function submittedGenesis(
  provider: Provider,
  anchor: string,
  deployedIn: number,
  movedIn = Infinity,
  searchedBlocks = SEARCHED_BLOCKS,
): Promise<SubmittedGenesis> {
  const last = Math.min(movedIn, await provider.getBlockNumber());
  const topics = INTERFACES.anchor.encodeFilterTopics("GenesisAccepted", []);
  try {
    for (let fromBlock = deployedIn; fromBlock <= last; fromBlock += USUAL_RANGE) {
      if (fromBlock >= deployedIn + searchedBlocks) return "out-of-reach";
      const toBlock = Math.min(last, fromBlock + USUAL_RANGE - 1);
      const [log] = await provider.getLogs({ address: anchor, topics, fromBlock, toBlock });
      if (log === undefined) continue;
      // Read the transaction from its block, because nodes keep blocks longer than their transaction index.
      const [sent] = await transactionsIn(provider, log.blockNumber, { hash: log.transactionHash });
      const block = await provider.getBlock(log.blockNumber);
      return block && sent ? { signatures: signaturesIn(sent.input), time: block.timestamp } : "missing";
    }
  } catch (error) {
    if (!isUnavailable(error)) throw error;
  }
  return "missing";
}

function isUnavailable(error: unknown): boolean {
  // `too-large` also means unavailable: a forged contract's constructor can emit more logs than a node will return.
  if (error instanceof LedgerError) return error.code === "history-missing" || error.code === "too-large";
  // An ethers provider wraps the node's error.
  const code = (error as { error?: { code?: unknown } } | undefined)?.error?.code;
  return reportsPruning("eth_getLogs", code, String(error)) === true;
}

/**
 * Extracts the signature (r and s) from everything in the calldata that looks like a `submitGenesis` call, including
 * calls forwarded by another contract.
 */
function signaturesIn(input: string): readonly string[] {
  const selector = INTERFACES.anchor.getFunction("submitGenesis")?.selector.slice(2);
  const calls = [...input.matchAll(new RegExp(`${selector}(?=\\w{64}(\\w{128}))`, "g"))];
  return calls.slice(0, MAXIMUM_SIGNATURES).map(([, signature]) => `0x${signature}`);
}
