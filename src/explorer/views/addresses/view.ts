/** An account or contract: its roles, and everything that it did or was mentioned in. */
import type { EventLine, TransactionLine, UnindexedLine } from "../../lines.js";
import type { Manifest } from "../../manifest.js";
import type { ProjectContract } from "../../project/activity.js";

export const manifest: Manifest = {
  name: "addresses",
  title: "Address",
  // The last two paths are the standard ones by which wallets link to explorers (EIP-3091). A token is shown like any
  // other contract.
  paths: ["/addresses/:address", "/address/:address", "/token/:address"],
};

export interface AddressDetail {
  readonly address: string;
  /** Roles in the mesh. */
  readonly roles: readonly {
    readonly role: "contract" | "validator" | "registrar";
    readonly name: string;
    /** Only for a contract. */
    readonly solidityName?: string;
    readonly path: string;
  }[];
}

/** An address's current state, as reported by the node. */
export interface AddressState {
  /** The balance in wei. */
  readonly balance: string;
  readonly nonce: number;
  /** Length of its code in bytes; 0 for an account. */
  readonly codeLength: number;
  /** The contract of `--artifacts` that has this code. */
  readonly project?: ProjectContract | undefined;
}

/** Transactions outside the mesh that an address sent or received, or that created it. */
export interface RecentTransactions {
  /** Oldest block that the answer covers. */
  readonly fromBlock: number;
  /** Newest first. */
  readonly transactions: readonly UnindexedLine[];
  /** Number of further transactions in these blocks, which the node no longer has. */
  readonly dropped: number;
  /** The `cursor` of the older transactions, if there are any. */
  readonly next?: number | undefined;
}

export type HistoryLine = { readonly order: number } & (
  | { readonly source: "event"; readonly event: EventLine }
  | { readonly source: "transaction"; readonly transaction: TransactionLine }
);
