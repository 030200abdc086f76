/** Blocks, receipts and logs in the form of JSON-RPC, with the fields that the chain's storage reads. */
import * as v from "../../base/encoding/schema.js";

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
  /** The receipts, in transaction order like `signed`. */
  readonly receipts: readonly RpcReceipt[];
  /** Encoded transactions, with which the block is executed again. */
  readonly signed: readonly string[];
}

/** These schemas keep the other fields of blocks and receipts, because clients get them. */
export const HEADER_FIELDS = v.each(["number", "hash", "parentHash", "timestamp"], v.string());
export const RPC_BLOCK: v.Schema<RpcBlock> = v.looseObject({
  ...HEADER_FIELDS,
  transactions: v.array(v.looseObject({ hash: v.string() })),
});
export const RPC_RECEIPT: v.Schema<RpcReceipt> = v.looseObject({
  status: v.string(),
  logs: v.array(v.looseObject({ address: v.string(), topics: v.strings })),
});
export const KEPT_BLOCK: v.Schema<KeptBlock> = v.object({
  block: RPC_BLOCK,
  receipts: v.array(RPC_RECEIPT),
  signed: v.strings,
});

/** The state after a block. */
export interface SavedState {
  readonly number: number;
  /** The account states, keyed by address, in the format of `anvil_dumpState`. */
  readonly accounts: Readonly<Record<string, unknown>>;
}

export function quantity(number: number): string {
  return `0x${number.toString(16)}`;
}
