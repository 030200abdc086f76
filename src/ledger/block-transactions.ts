/**
 * Reads transactions from a block. Only the wanted ones are parsed, because others may have any form: a system
 * transaction of OP Stack has no nonce, and a fork may add further types.
 */
import { type Provider, toQuantity } from "ethers";

import * as v from "../base/encoding/schema.js";
import type { Endpoint } from "./endpoint.js";

/** Hex is in lower case. */
export interface BlockTransaction {
  readonly hash: string;
  readonly from: string;
  /** Undefined if the transaction created a contract. */
  readonly to: string | undefined;
  /** Undefined for a type without one. */
  readonly nonce: number | undefined;
  readonly input: string;
}

/** Fields that a wanted transaction has, as JSON-RPC writes them, in lower case. */
export type Wanted =
  { readonly hash: string } | { readonly from: string; readonly nonce: string } | { readonly to: null };

const TRANSACTION = v.object({
  hash: v.text("a hash", /^0x[0-9a-f]{64}$/i),
  from: v.text("an address", /^0x[0-9a-f]{40}$/i),
  to: v.nullish(v.text("an address", /^0x[0-9a-f]{40}$/i)),
  nonce: v.optional(v.unknown()),
  input: v.text("bytes", /^0x[0-9a-f]*$/i),
});

/**
 * Returns the wanted transactions of a block; none if the node lacks the block. A transaction without sender or input
 * is left out.
 * @throws errors of the endpoint
 */
export async function transactionsIn(
  node: Pick<Endpoint, "send"> | Provider,
  block: number,
  wanted: Wanted,
): Promise<BlockTransaction[]> {
  return (await entriesOf(node, block)).flatMap((entry) => {
    const fields = v.fieldsOf(entry);
    const has = ([name, value]: [string, string | null]): boolean =>
      value === null ? (fields[name] ?? null) === null : String(fields[name]).toLowerCase() === value;
    const found = Object.entries(wanted).every(has) ? v.tryRead(TRANSACTION, entry) : undefined;
    if (found === undefined) return [];
    const { hash, from, to, nonce, input } = found;
    return {
      hash: hash.toLowerCase(),
      from: from.toLowerCase(),
      to: to?.toLowerCase(),
      nonce: typeof nonce === "string" && /^0x[0-9a-f]{1,13}$/i.test(nonce) ? Number(nonce) : undefined,
      input,
    };
  });
}

async function entriesOf(node: Pick<Endpoint, "send"> | Provider, block: number): Promise<readonly unknown[]> {
  if ("send" in node) {
    const { transactions } = v.fieldsOf(await node.send("eth_getBlockByNumber", [toQuantity(block), true]));
    return Array.isArray(transactions) ? transactions : [];
  }
  // A library's user may pass a provider that has no JSON-RPC of its own. It parses every transaction.
  const parsed = (await node.getBlock(block, true))?.prefetchedTransactions ?? [];
  return parsed.map(({ hash, from, to, nonce, data }) => ({ hash, from, to, nonce: toQuantity(nonce), input: data }));
}
