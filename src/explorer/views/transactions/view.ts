/** Transactions of the mesh, with a description of each. */
import type { ChainLog } from "../../chain.js";
import type { EventLine, TransactionLine, PlainTransaction } from "../../lines.js";
import type { Args, Remarks } from "../../json.js";
import type { Manifest } from "../../manifest.js";
import type { ProjectItem } from "../../project/activity.js";

export const manifest: Manifest = {
  name: "transactions",
  title: "Transactions",
  group: "Ledger",
  order: 80,
  // The last path is the standard one by which wallets link to explorers (EIP-3091).
  paths: ["/transactions", "/transactions/:hash", "/tx/:hash"],
};

/** Any transaction of the chain. Long byte strings are truncated. */
export interface NodeTransaction extends PlainTransaction {
  readonly input: string;
  /** Null while the transaction is pending. */
  readonly mined: Execution | null;
}

export interface Execution extends Pick<TransactionLine, "block" | "time" | "ok" | "gasUsed" | "gasPrice"> {
  /** Address of the contract that the transaction deployed. */
  readonly created: string | null;
  /** The first logs; `logCount` is their total number. */
  readonly logs: readonly ChainLog[];
  readonly logCount: number;
}

export interface Failure {
  readonly reason: string;
  /** The custom error, if an artifact of `--artifacts` decodes it. */
  readonly project?: ProjectItem;
}

export interface EventWithArgs extends EventLine {
  readonly args: Args;
  readonly remarks?: Remarks | undefined;
}

export interface TransactionDetail extends TransactionLine {
  readonly args: Args;
  readonly remarks?: Remarks | undefined;
  readonly events: readonly EventWithArgs[];
}
