/**
 * Verifies Merkle-Patricia proofs of the value under a key of a trie with a known root, or of its absence (Ethereum
 * Yellow Paper, appendices C and D; EIP-1186 for the format of the proof).
 */
import { decodeRlp, encodeRlp, type RlpStructuredData } from "ethers";

import { flatten } from "../base/collections/flatten.js";
import { treeKeccak } from "../base/crypto/keccak.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { LedgerError } from "./errors.js";

/** keccak256 of the RLP of an empty string: the root of an empty trie. */
export const EMPTY_TRIE_ROOT = "0x56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421";
export function badProof(message: string, details: Record<string, unknown> = {}): LedgerError {
  return new LedgerError("bad-proof", message, details);
}

export type TrieNode = readonly RlpStructuredData[];
/** Verified nodes by their hash. */
export type TrieNodes = Map<string, TrieNode>;

const keccak256 = (hex: string): string => toHex0x(treeKeccak(fromHex0x(hex)));

/** The result of a lookup that needs a trie node which is not cached. */
export const UNKNOWN = Symbol("unknown");

/** The nodes of a proof, and how many of them were used. */
interface ProofWalk {
  readonly nodes: readonly string[];
  used: number;
}

/** 64 nibbles of keccak256(key), as numbers. */
function pathOf(key: string): number[] {
  return nibblesOf(keccak256(key));
}

function nibblesOf(hex: string): number[] {
  return Array.from(hex.slice(2), (digit) => Number.parseInt(digit, 16));
}

/** Hex-prefix encoding (Yellow Paper, appendix C): nibbles, and whether the node is a leaf. */
function decodeNibbles(encoded: RlpStructuredData): { nibbles: number[]; leaf: boolean } {
  if (typeof encoded !== "string" || encoded.length < 4) throw badProof("a trie node has no path");
  const digits = nibblesOf(encoded);
  const flag = digits[0] ?? 4;
  if (flag > 3 || (flag % 2 === 0 && digits[1] !== 0)) throw badProof("a trie node's path is not hex-prefix encoded");
  return { nibbles: digits.slice(flag % 2 === 0 ? 2 : 1), leaf: flag >= 2 };
}

/** Returns the next node of the proof, whose hash must be `reference`. */
function nextNode(reference: string, walk: ProofWalk): TrieNode {
  const bytes = walk.nodes[walk.used];
  if (bytes === undefined) throw badProof("the proof ends before the key", { nodes: walk.nodes.length });
  if (keccak256(bytes) !== reference) {
    throw badProof(`node ${walk.used} of the proof does not have the hash in its parent`, { node: walk.used });
  }
  walk.used++;
  let node: RlpStructuredData;
  try {
    node = decodeRlp(bytes);
  } catch (cause) {
    throw new LedgerError("bad-proof", `node ${walk.used - 1} of the proof is not RLP`, {}, cause);
  }
  if (!Array.isArray(node)) throw badProof(`node ${walk.used - 1} of the proof is not a list`);
  return node;
}

/**
 * Follows a proof from `root` along keccak256(`key`).
 * @param key the key before hashing: an address or a 32-byte slot, in hex
 * @param nodes RLP of the nodes from the root down, in hex
 * @param known receives the verified nodes
 * @returns the RLP of the value under the key, in hex, or `undefined` if the proof shows that there is none
 * @throws LedgerError `bad-proof` if it shows neither, or contains unused nodes
 */
export function verifyTrieProof(
  root: string,
  key: string,
  nodes: readonly string[],
  known?: TrieNodes,
): string | undefined {
  // For an empty trie, some Ethereum clients send one empty trie node and others send nothing.
  const walk: ProofWalk = { nodes, used: root === EMPTY_TRIE_ROOT && nodes.join() === "0x80" ? 1 : 0 };
  const nodeOf = (hash: string): TrieNode => {
    const node = nextNode(hash, walk);
    node.forEach(flatten);
    known?.set(hash, node);
    return node;
  };
  // Some Ethereum clients, such as anvil, repeat an embedded trie node after its parent.
  const value = walkTrie<never>(root, key, nodeOf, (embedded) => {
    if (nodes[walk.used] === encodeRlp([...embedded])) walk.used++;
  });
  if (walk.used !== nodes.length) {
    throw badProof(`the proof has ${nodes.length} nodes, but only ${walk.used} lead to the key`);
  }
  return value;
}

/**
 * Looks up `key` using only the trie nodes of earlier proofs. Returns the value's RLP, undefined if they show that
 * there is none, or `UNKNOWN` if a needed node is missing.
 */
export function readKnownTrie(root: string, key: string, known: TrieNodes): string | undefined | typeof UNKNOWN {
  return walkTrie(root, key, (hash) => known.get(hash) ?? UNKNOWN);
}

function walkTrie<Missing extends symbol>(
  root: string,
  key: string,
  nodeOf: (hash: string) => TrieNode | Missing,
  onEmbedded?: (node: TrieNode) => void,
): string | undefined | Missing {
  if (root === EMPTY_TRIE_ROOT) return undefined;
  // Nodes below 32 bytes are embedded in their parent.
  const resolve = (reference: RlpStructuredData): TrieNode | Missing => {
    if (typeof reference === "string") return nodeOf(reference);
    onEmbedded?.(reference);
    return reference;
  };
  let path = pathOf(key);
  let node = resolve(root);
  for (;;) {
    if (typeof node === "symbol") return node;
    if (node.length === 17) {
      const [nibble, ...rest] = path;
      // Keys are hashes of the same length, so a branch never has a value.
      const child = nibble === undefined ? undefined : node[nibble];
      if (child === undefined) throw badProof("the trie is deeper than its keys are long");
      if (child === "0x") return undefined;
      path = rest;
      node = resolve(child);
      continue;
    }
    const [encodedPath, content] = node;
    if (node.length !== 2 || encodedPath === undefined || content === undefined) {
      throw badProof(`a trie node has ${node.length} items instead of 2 or 17`);
    }
    const { nibbles, leaf } = decodeNibbles(encodedPath);
    const shared = nibbles.length <= path.length && nibbles.every((nibble, index) => nibble === path[index]);
    if (!shared) return undefined;
    path = path.slice(nibbles.length);
    if (!leaf) {
      node = resolve(content);
      continue;
    }
    if (path.length !== 0 || typeof content !== "string" || content === "0x") {
      throw badProof("a trie leaf does not end with its key");
    }
    return content;
  }
}
