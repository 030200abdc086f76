/**
 * Verifies state from a full node against a block hash: the block header (hash -> state root), and the Merkle-Patricia
 * proofs of `eth_getProof` (EIP-1186) for accounts and storage words.
 * Source: Ethereum Yellow Paper, section 4.
 */
import { decodeRlp, toBeHex, type RlpStructuredData } from "ethers";

import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { isJsonObject } from "../base/statements/json.js";
import { badHeader, hashHeader, isHex } from "./block-header.js";
import { LedgerError } from "./errors.js";
import { EMPTY_TRIE_ROOT, type TrieNodes, UNKNOWN, badProof, readKnownTrie, verifyTrieProof } from "./trie-proof.js";

/** keccak256 of the empty string: the code hash of an account without code. */
export const EMPTY_CODE_HASH = "0xc5d2460186f7233c927e7db2dcc703c0e500b653ca82273b7bfad8045d85a470";

/** A block whose hash was computed from its fields by this program. */
export interface VerifiedHeader {
  readonly number: number;
  readonly hash: string;
  readonly parentHash: string;
  readonly stateRoot: string;
  /** Seconds since 1970. */
  readonly timestamp: number;
  /** True if the block is known to have no transactions. */
  readonly isEmpty?: boolean;
}

/** A verified header with its commitments to the block's logs. */
export interface ChainHeader extends VerifiedHeader {
  readonly receiptsRoot: string;
  readonly logsBloom: string;
  /**
   * The transaction hashes as reported by the endpoint. The header check does not cover them, so endpoints must agree
   * on them.
   */
  readonly transactions: readonly string[];
  /** Present if the fields do not hash to `hash`. They count only if several endpoints agree on them. */
  readonly isUnhashed?: true;
}

export interface ProvenAccount {
  readonly nonce: bigint;
  readonly balance: bigint;
  readonly storageRoot: string;
  readonly codeHash: string;
}

/**
 * Computes a block's hash from the fields of JSON-RPC (`eth_getBlockBy...`).
 * @throws LedgerError `bad-header` if the result is not `block.hash`, or not `expectedHash` if given
 */
export function verifyHeader(block: unknown, expectedHash?: string): ChainHeader {
  if (!isJsonObject(block)) throw badHeader("the endpoint's block is not an object");
  const wanted = String(expectedHash ?? block["hash"]).toLowerCase();
  const hash = hashHeader(block, wanted);
  if (hash !== wanted) {
    throw badHeader(`the fields of block ${String(block["number"])} hash to ${hash}, not to ${wanted}`, {
      computed: hash,
      expected: wanted,
    });
  }
  return fieldsOfHeader(block, hash);
}

/**
 * Returns a block's header like `verifyHeader`, or with `isUnhashed` if it may have a form that this program does not
 * know.
 * @throws LedgerError `bad-header` if it lacks a field that a mesh needs, or states another hash than `expectedHash`
 */
export function claimedHeader(block: unknown, expectedHash?: string): ChainHeader {
  try {
    return verifyHeader(block, expectedHash);
  } catch (error) {
    if (!(error instanceof LedgerError) || !isJsonObject(block)) throw error;
    const has = (name: string, form: RegExp): boolean => typeof block[name] === "string" && form.test(block[name]);
    const hash = String(block["hash"]).toLowerCase();
    const isReadable =
      ["hash", "parentHash", "stateRoot"].every((name) => has(name, /^0x[0-9a-f]{64}$/i)) &&
      ["number", "timestamp"].every((name) => has(name, /^0x[0-9a-f]{1,13}$/i));
    if (!isReadable || hash !== (expectedHash ?? hash)) throw error;
    return { ...fieldsOfHeader(block, hash), isUnhashed: true };
  }
}

function fieldsOfHeader(block: Readonly<Record<string, unknown>>, hash: string): ChainHeader {
  const number = Number(block["number"]);
  const timestamp = Number(block["timestamp"]);
  if (!Number.isSafeInteger(number) || !Number.isSafeInteger(timestamp)) {
    throw badHeader("the block's number or timestamp is beyond 2^53", { number, timestamp });
  }
  return {
    number,
    hash,
    parentHash: String(block["parentHash"]).toLowerCase(),
    stateRoot: String(block["stateRoot"]).toLowerCase(),
    timestamp,
    isEmpty: String(block["transactionsRoot"]).toLowerCase() === EMPTY_TRIE_ROOT,
    receiptsRoot: String(block["receiptsRoot"]).toLowerCase(),
    logsBloom: isHex(block["logsBloom"]) ? block["logsBloom"].toLowerCase() : "0x",
    transactions: [block["transactions"]]
      .flat()
      .filter(isHex)
      .map((one) => one.toLowerCase()),
  };
}

/** Decodes the integer of an RLP string without leading zeros. */
function toInteger(rlp: RlpStructuredData | undefined): bigint {
  if (typeof rlp !== "string" || rlp.startsWith("0x00") || rlp.length > 66)
    throw badProof("a proven value is not an integer");
  return rlp === "0x" ? 0n : BigInt(rlp);
}

function nodesOf(value: unknown): readonly string[] {
  // The maximum depth is 64 nibbles and the root.
  if (!Array.isArray(value) || value.length > 65 || !value.every((node) => isHex(node) && node.length % 2 === 0)) {
    throw badProof("the endpoint's proof is not a list of at most 65 nodes in hexadecimal");
  }
  return value.map((node: string) => node.toLowerCase());
}

function claimedInteger(value: unknown): bigint | undefined {
  return isHex(value) && value.length > 2 && value.length <= 66 ? BigInt(value) : undefined;
}

/**
 * Verifies the account part of an `eth_getProof` result against a state root.
 * @returns the account; zero and empty if the proof shows that it does not exist
 * @throws LedgerError `bad-proof`, also if the fields beside the proof contradict it
 */
export function verifyAccount(stateRoot: string, address: string, result: unknown): ProvenAccount {
  if (!isJsonObject(result)) throw badProof("the endpoint's proof is not an object");
  const rlp = verifyTrieProof(stateRoot.toLowerCase(), address, nodesOf(result["accountProof"]));
  const account = rlp === undefined ? EMPTY_ACCOUNT : decodeAccount(rlp);
  const claims: readonly [string, boolean][] = [
    ["address", String(result["address"]).toLowerCase() === address.toLowerCase()],
    ["nonce", claimedInteger(result["nonce"]) === account.nonce],
    ["balance", claimedInteger(result["balance"]) === account.balance],
    ["storageHash", sameRoot(result["storageHash"], account, account.storageRoot)],
    ["codeHash", sameRoot(result["codeHash"], account, account.codeHash)],
  ];
  for (const [name, right] of claims) {
    if (!right) throw badProof(`the endpoint's ${name} of ${address} does not match its proof`, { name, address });
  }
  return account;
}

const EMPTY_ACCOUNT: ProvenAccount = {
  nonce: 0n,
  balance: 0n,
  storageRoot: EMPTY_TRIE_ROOT,
  codeHash: EMPTY_CODE_HASH,
};

/** For an account that does not exist, some nodes return zero hashes instead of the hashes of empty data. */
function sameRoot(claimed: unknown, account: ProvenAccount, proven: string): boolean {
  if (!isHex(claimed)) return false;
  return claimed.toLowerCase() === proven || (account === EMPTY_ACCOUNT && /^0x0{64}$/.test(claimed));
}

function decodeAccount(rlp: string): ProvenAccount {
  let fields: RlpStructuredData;
  try {
    fields = decodeRlp(rlp);
  } catch (cause) {
    throw new LedgerError("bad-proof", "the proven account is not RLP", {}, cause);
  }
  if (!Array.isArray(fields) || fields.length !== 4) throw badProof("the proven account does not have four fields");
  const [nonce, balance, storageRoot, codeHash] = fields;
  if (typeof storageRoot !== "string" || storageRoot.length !== 66) throw badProof("the account has no storage root");
  if (typeof codeHash !== "string" || codeHash.length !== 66) throw badProof("the account has no code hash");
  return { nonce: toInteger(nonce), balance: toInteger(balance), storageRoot, codeHash };
}

/** Returns the entries of `storageProof` by slot. Their order means nothing: Besu sorts them by key. */
export function storageProofsOf(result: unknown): ReadonlyMap<bigint | undefined, unknown> {
  const entries: unknown = isJsonObject(result) ? result["storageProof"] : undefined;
  if (!Array.isArray(entries)) throw badProof("the endpoint's proof has no list of storage proofs");
  return new Map(entries.filter(isJsonObject).map((entry) => [claimedInteger(entry["key"]), entry]));
}

/**
 * Verifies one entry of `storageProof` of an `eth_getProof` result.
 * @param slot the storage slot, an integer
 * @param known receives the verified nodes
 * @returns the word in the slot; 0 if the proof shows that the slot is empty
 * @throws LedgerError `bad-proof`, also if `key` or `value` beside the proof contradict it
 */
export function verifyStorage(storageRoot: string, slot: bigint, entry: unknown, known?: TrieNodes): bigint {
  // Besu sends no entries for an account that does not exist, whose storage is proven to be empty.
  if (entry === undefined && storageRoot === EMPTY_TRIE_ROOT) return 0n;
  if (!isJsonObject(entry) || claimedInteger(entry["key"]) !== slot)
    throw badProof(`the endpoint did not prove slot ${toBeHex(slot)}`);
  const word = wordIn(slot, verifyTrieProof(storageRoot.toLowerCase(), wordHex(slot), nodesOf(entry["proof"]), known));
  if (claimedInteger(entry["value"]) !== word) {
    throw badProof(`the endpoint's value of slot ${toBeHex(slot)} does not match its proof`, { slot, proven: word });
  }
  return word;
}

/** Returns the word in a slot from the nodes of earlier proofs; undefined if they do not show it. */
export function knownStorage(storageRoot: string, slot: bigint, known: TrieNodes): bigint | undefined {
  const rlp = readKnownTrie(storageRoot.toLowerCase(), wordHex(slot), known);
  return rlp === UNKNOWN ? undefined : wordIn(slot, rlp);
}

function wordIn(slot: bigint, rlp: string | undefined): bigint {
  try {
    return rlp === undefined ? 0n : toInteger(decodeRlp(rlp));
  } catch (cause) {
    throw new LedgerError("bad-proof", `the word in slot ${toBeHex(slot)} is not RLP`, {}, cause);
  }
}

/** A 256-bit word as 32 bytes, big-endian. */
export function wordBytes(word: bigint): Uint8Array {
  return fromHex0x(toBeHex(word, 32));
}

/** A 256-bit word as `0x` and 64 digits. */
export function wordHex(word: bigint): string {
  return toHex0x(wordBytes(word));
}
