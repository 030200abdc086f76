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
  readonly logsBloom?: string | null;
  readonly logs: readonly { readonly address: string; readonly topics: readonly string[]; readonly data: string }[];
  readonly depositNonce?: string;
  readonly depositReceiptVersion?: string;
}

const DEPOSIT = 0x7e;
/** The highest type of EIP-2718. A higher first byte would be read as the RLP of a receipt without a type. */
const MAXIMUM_TYPE = 0x7f;
/** The types of transaction whose form is known. The receipts of others are tried with the same layout. */
export const KNOWN_TYPES: ReadonlySet<number> = new Set([0, 1, 2, 3, 4, DEPOSIT]);
const EMPTY = Uint8Array.of(0x80);

/** Whether a bloom filter has the length of the Yellow Paper. EIP-7668 proposes empty ones. */
export function isKnownBloom(bloom: unknown): boolean {
  return typeof bloom === "string" && /^0x[0-9a-f]{512}$/i.test(bloom);
}

/**
 * Returns a test of whether a bloom filter may contain a log of this address. It has no false negatives: a filter of
 * another form may contain any log.
 */
export function bloomTest(address: string): (bloom: string) => boolean {
  const hash = Buffer.from(treeKeccak(fromHex0x(address)));
  const mask = [0, 2, 4].reduce((bits, at) => bits | (1n << BigInt(hash.readUInt16BE(at) % 2_048)), 0n);
  return (bloom) => !isKnownBloom(bloom) || (BigInt(bloom) & mask) === mask;
}

/** Whether a receipt shows that it may have a layout that this program does not know. */
export function isOfUnknownForm(receipt: CommittedReceipt): boolean {
  const type = typeOf(receipt);
  return type !== undefined && (!KNOWN_TYPES.has(type) || !isKnownBloom(receipt.logsBloom));
}

/** Returns undefined for an invalid type. */
function typeOf({ type }: CommittedReceipt): number | undefined {
  const given: unknown = type ?? "0x0";
  const isValid = typeof given === "string" && /^0x[0-9a-f]{1,2}$/i.test(given) && Number(given) <= MAXIMUM_TYPE;
  return isValid ? Number(given) : undefined;
}

/** @throws for a receipt whose fields are missing or malformed */
export function receiptsRoot(receipts: readonly CommittedReceipt[]): string {
  const leaves = receipts.map((receipt, i) => ({ path: toHex0x(integer(i)).slice(2), value: encodeReceipt(receipt) }));
  return toHex0x(treeKeccak(trieNode(leaves, 0)));
}

function encodeReceipt(receipt: CommittedReceipt): Uint8Array {
  const { status, cumulativeGasUsed, logsBloom, logs, depositNonce, depositReceiptVersion } = receipt;
  const type = typeOf(receipt);
  if (type === undefined) throw new RangeError("the type of a receipt is not from 0x0 to 0x7f");
  const entries = logs.map(({ address, topics, data }) => list([hex(address), list(topics.map(hex)), hex(data)]));
  const fields = [integer(status), integer(cumulativeGasUsed), hex(logsBloom ?? "0x"), list(entries)];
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
