/**
 * Computes the two commitments of a block header to its logs: the root of the receipts, and the bloom filter.
 * Sources: Ethereum Yellow Paper, section 4.4.1 and appendix D; EIP-658; EIP-2718; the deposit receipts of OP Stack.
 */
import { concatBytes } from "@noble/hashes/utils.js";
import { toBeArray } from "ethers";

import { treeKeccak } from "../../base/crypto/keccak.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";

/** The fields of JSON-RPC that the root covers, in hex. */
export interface CommittedReceipt {
  readonly type?: string;
  readonly status: string;
  readonly cumulativeGasUsed: string;
  readonly logsBloom: string;
  readonly logs: readonly { readonly address: string; readonly topics: readonly string[]; readonly data: string }[];
  readonly depositNonce?: string;
  readonly depositReceiptVersion?: string;
}

const DEPOSIT = 0x7e;
const EMPTY = Uint8Array.of(0x80);

/** Returns a test of whether a bloom filter may contain a log of this address. It has no false negatives. */
export function bloomTest(address: string): (bloom: string) => boolean {
  const hash = Buffer.from(treeKeccak(fromHex0x(address)));
  const mask = [0, 2, 4].reduce((bits, at) => bits | (1n << BigInt(hash.readUInt16BE(at) % 2_048)), 0n);
  return (bloom) => (BigInt(bloom) & mask) === mask;
}

/** @throws for a receipt whose fields are missing or malformed */
export function receiptsRoot(receipts: readonly CommittedReceipt[]): string {
  const leaves = receipts.map((receipt, i) => ({ path: toHex0x(integer(i)).slice(2), value: encodeReceipt(receipt) }));
  return toHex0x(treeKeccak(trieNode(leaves, 0)));
}

function encodeReceipt(receipt: CommittedReceipt): Uint8Array {
  const { status, cumulativeGasUsed, logsBloom, logs, depositNonce, depositReceiptVersion } = receipt;
  const type = Number(receipt.type ?? 0);
  const entries = logs.map(({ address, topics, data }) => list([hex(address), list(topics.map(hex)), hex(data)]));
  const fields = [integer(status), integer(cumulativeGasUsed), hex(logsBloom), list(entries)];
  if (type === DEPOSIT && depositReceiptVersion)
    fields.push(integer(depositNonce ?? 0), integer(depositReceiptVersion));
  return type === 0 ? list(fields) : concatBytes(Uint8Array.of(type), list(fields));
}

interface Leaf {
  /** The trie key in hex. Keys are RLP-encoded, so no key is a prefix of another. */
  readonly path: string;
  readonly value: Uint8Array;
}

/** Encodes the node above leaves whose paths share their first `depth` digits. */
function trieNode(leaves: readonly Leaf[], depth: number): Uint8Array {
  const [first] = leaves;
  if (first === undefined) return EMPTY;
  if (leaves.length === 1) return list([compactPath(first.path.slice(depth), 2), bytes(first.value)]);
  const isShared = (at: number): boolean => leaves.every(({ path }) => path[at] === first.path[at]);
  let end = depth;
  while (isShared(end)) end++;
  if (end > depth) return list([compactPath(first.path.slice(depth, end), 0), reference(trieNode(leaves, end))]);
  const below = Array.from("0123456789abcdef", (digit) => leaves.filter(({ path }) => path[depth] === digit));
  return list([...below.map((some) => reference(trieNode(some, depth + 1))), EMPTY]);
}

function reference(node: Uint8Array): Uint8Array {
  return node.length < 32 ? node : bytes(treeKeccak(node));
}

/** @param flag 2 for a leaf, 0 for an extension */
function compactPath(digits: string, flag: number): Uint8Array {
  return hex(digits.length % 2 === 0 ? `0x${flag}0${digits}` : `0x${flag + 1}${digits}`);
}

// Adds an RLP length prefix. The ethers encoder copies bytes through number arrays, which is too slow for megabytes of
// receipts.

function prefixed(base: number, content: Uint8Array): Uint8Array {
  if (content.length < 56) return concatBytes(Uint8Array.of(base + content.length), content);
  const length = toBeArray(content.length);
  return concatBytes(Uint8Array.of(base + 55 + length.length), length, content);
}

function bytes(value: Uint8Array): Uint8Array {
  return value.length === 1 && (value[0] as number) < 0x80 ? value : prefixed(0x80, value);
}

function list(items: readonly Uint8Array[]): Uint8Array {
  return prefixed(0xc0, Buffer.concat(items));
}

function hex(value: string): Uint8Array {
  if (!/^0x[0-9a-f]*$/i.test(value) || value.length % 2 !== 0) throw new RangeError("a receipt has malformed bytes");
  return bytes(fromHex0x(value));
}

function integer(value: string | number): Uint8Array {
  return bytes(toBeArray(value));
}
