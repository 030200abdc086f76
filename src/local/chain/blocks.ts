/** Blocks, receipts and logs in the form of JSON-RPC, with the fields that the chain's storage reads. */

export interface RpcHeader {
  readonly number: string;
  readonly hash: string;
  readonly parentHash: string;
  readonly timestamp: string;
  readonly [field: string]: unknown;
}

export interface RpcBlock extends RpcHeader {
  readonly transactions: readonly { readonly hash: string }[];
}

export interface RpcLog {
  readonly address: string;
  readonly topics: readonly string[];
}

export interface RpcReceipt {
  readonly status: string;
  readonly logs: readonly RpcLog[];
}

export interface KeptBlock {
  readonly block: RpcBlock;
  /** In the order of the transactions, like `signed`. */
  readonly receipts: readonly RpcReceipt[];
  /** Encoded transactions, with which the block is executed again. */
  readonly signed: readonly string[];
}

/** The state after a block. */
export interface SavedState {
  readonly number: number;
  /** By address, in the format of `anvil_dumpState`. */
  readonly accounts: Readonly<Record<string, unknown>>;
}

export function quantity(number: number): string {
  return `0x${number.toString(16)}`;
}
