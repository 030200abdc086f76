/**
 * Reads transactions from a block. Only the wanted ones are parsed, because others may have any form: a system
 * transaction of OP Stack has no nonce, and a fork may add further types.
 */
import * as v from "../base/encoding/schema.js";
import type { Endpoint } from "./endpoint.js";

/** Hex is in lower case. */
export interface BlockTransaction {
  readonly hash: string;
  readonly from: string;
  /** Undefined if the transaction created a contract. */
  readonly to: string | undefined;
  readonly nonce: number;
  readonly input: string;
}

/** Fields that a wanted transaction has, as JSON-RPC writes them, in lower case. */
export type Wanted =
  { readonly hash: string } | { readonly from: string; readonly nonce: string } | { readonly to: null };

const TRANSACTION = v.object({
  hash: v.text("a hash", /^0x[0-9a-f]{64}$/i),
  from: v.text("an address", /^0x[0-9a-f]{40}$/i),
  to: v.nullish(v.text("an address", /^0x[0-9a-f]{40}$/i)),
  nonce: v.text("a nonce", /^0x[0-9a-f]{1,13}$/i),
  input: v.text("bytes", /^0x[0-9a-f]*$/i),
});

/**
 * Returns the wanted transactions of a block; none if the node lacks the block. A transaction without the fields of an
 * account's call is left out.
 * @throws errors of the endpoint
 */
export async function transactionsIn(
  node: Pick<Endpoint, "send">,
  block: number,
  wanted: Wanted,
): Promise<BlockTransaction[]> {
  const { transactions } = v.fieldsOf(await node.send("eth_getBlockByNumber", [`0x${block.toString(16)}`, true]));
  return (Array.isArray(transactions) ? transactions : []).flatMap((entry: unknown) => {
    const fields = v.fieldsOf(entry);
    const has = ([name, value]: [string, string | null]): boolean =>
      value === null ? (fields[name] ?? null) === null : String(fields[name]).toLowerCase() === value;
    const found = Object.entries(wanted).every(has) ? v.tryRead(TRANSACTION, entry) : undefined;
    if (found === undefined) return [];
    const { hash, from, to, nonce, input } = found;
    return { hash: hash.toLowerCase(), from: from.toLowerCase(), to: to?.toLowerCase(), nonce: Number(nonce), input };
  });
}
