/** Made-up blocks whose fields agree with each other and with their hash. */
import { toBeHex } from "ethers";

import { hashHeader } from "../../../src/ledger/block-header.js";
import { EMPTY_TRIE_ROOT } from "../../../src/ledger/trie-proof.js";

export type Block = Readonly<Record<string, unknown>>;

export const rehashed = (block: Block): Block => ({ ...block, hash: hashHeader(block, "") });

/** Returns the block as if it had no transactions. */
export function emptied(block: Block): Block {
  const roots = { transactionsRoot: EMPTY_TRIE_ROOT, receiptsRoot: EMPTY_TRIE_ROOT };
  return rehashed({ ...block, ...roots, transactions: [], gasUsed: "0x0", logsBloom: toBeHex(0, 256) });
}
