/** Blocks of the chain. */
import type { ChainBlock } from "../../chain.js";
import type { TransactionLine, EventLine } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "blocks",
  title: "Blocks",
  group: "Ledger",
  order: 70,
  paths: ["/blocks", "/blocks/:id"],
};

export interface BlockLine extends Omit<ChainBlock, "transactions"> {
  /** Number of all transactions of the block, of those of the mesh, and of the mesh's events. */
  readonly transactions: number;
  readonly ours: number;
  readonly events: number;
}

export interface BlockDetail extends BlockLine {
  readonly ourTransactions: readonly TransactionLine[];
  readonly ourEvents: readonly EventLine[];
}
