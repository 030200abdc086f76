/** Blocks of the chain. */
import type { ChainBlock } from "../../chain.js";
import type { TransactionLine, EventLine, UnindexedLine } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "blocks",
  title: "Blocks",
  group: "Ledger",
  order: 70,
  // The last path is the standard one by which wallets link to explorers (EIP-3091).
  paths: ["/blocks", "/blocks/:id", "/block/:id"],
};

export interface BlockLine extends Omit<ChainBlock, "transactions"> {
  /** The block's counts of all transactions, the mesh's transactions (`ours`) and the mesh's events. */
  readonly transactions: number;
  readonly ours: number;
  readonly events: number;
}

export interface BlockItem extends BlockLine {
  /** Number of empty blocks that directly follow this one. Set only with `show=used`. */
  readonly emptyAfter?: number;
}

/** Any block of the chain. */
export interface NodeBlock extends Omit<BlockLine, "ours" | "events"> {
  /** The block's first transactions that do not concern the mesh; `unindexedCount` is their total number. */
  readonly unindexed: readonly UnindexedLine[];
  readonly unindexedCount: number;
}

export interface BlockDetail extends BlockLine {
  readonly ourTransactions: readonly TransactionLine[];
  readonly ourEvents: readonly EventLine[];
}
