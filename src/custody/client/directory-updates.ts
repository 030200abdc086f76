/**
 * Reads the updates of a customer's directory from contract events, newest first, as far as the node's history reaches.
 */
import type { KeyDirectory } from "../../../typechain-types/KeyDirectory.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { isHistoryMissing } from "../../ledger/pruning.js";

export interface Update {
  readonly version: number;
  readonly records: Uint8Array;
  readonly block: number;
  /** Block number of the previous update. */
  readonly previousBlock: number;
  readonly transaction: string;
}

/** Number and block of the newest update, as the contract stores them. */
export interface DirectoryHead {
  readonly version: bigint;
  readonly blockNumber: bigint;
}

/** Factor by which the block range grows with each request, so that years of history take only a few requests. */
const GROWTH = 32;

/**
 * Yields the updates after number `after`, newest first. Each event names the block of the previous update, so other
 * blocks are skipped. Stops early if the node lacks an event.
 * @param first the earliest block that can contain an update
 */
export async function* updatesAfter(
  contract: KeyDirectory,
  customer: string,
  newest: DirectoryHead,
  { after, first }: { readonly after: number; readonly first: number },
): AsyncGenerator<Update, void, undefined> {
  let [block, missing, blocks, longest] = [Number(newest.blockNumber), Number(newest.version), 1, Infinity];
  while (missing > after) {
    const from = missing === after + 1 ? block : Math.min(block, Math.max(first, block - blocks + 1));
    const events = await contract
      .queryFilter(contract.filters.RecordsChanged(customer), from, block)
      .catch((error: unknown) => (isHistoryMissing(error) ? undefined : Promise.reject(error as Error)));
    if (events === undefined && from < block) {
      // The range reaches into pruned history, so retry with a shorter range.
      blocks = longest = Math.max(1, Math.floor((block - from + 1) / GROWTH));
      continue;
    }
    const before = missing;
    for (const { args, blockNumber, transactionHash: transaction } of (events ?? []).toReversed()) {
      if (Number(args.version) !== missing || missing === after) continue;
      block = Number(args.previousBlock);
      const records = fromHex0x(args.records);
      yield { version: missing--, records, block: blockNumber, previousBlock: block, transaction };
    }
    if (missing === before) return;
    blocks = Math.min(longest, blocks * GROWTH);
  }
}
