/** Transactions of the mesh, with a description of each. */
import type { EventLine, TransactionLine } from "../../lines.js";
import type { Args } from "../../json.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "transactions",
  title: "Transactions",
  group: "Ledger",
  order: 80,
  paths: ["/transactions", "/transactions/:hash"],
};

export interface EventWithArgs extends EventLine {
  readonly args: Args;
}

export interface TransactionDetail extends TransactionLine {
  readonly args: Args;
  readonly events: readonly EventWithArgs[];
}
