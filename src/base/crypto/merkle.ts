/**
 * Merkle trees in which an odd node is promoted unchanged (docs/protocol/ledger.md, section 1.5;
 * docs/protocol/committee.md, section 1). Hashes of leaves and nodes start with different bytes, so that a node cannot
 * pass as a leaf (RFC 6962, section 2.1).
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { MERKLE } from "../statements/tags.js";
import { CryptoError } from "./errors.js";

/** keccak256 for trees that contracts verify, SHA-256 for trees that devices verify. Returns 32 bytes. */
export type Hash = (bytes: Uint8Array) => Uint8Array;

export function merkleLeaf(hash: Hash, ...content: readonly Uint8Array[]): Uint8Array {
  return hash(concatBytes(Uint8Array.of(MERKLE.leaf), ...content));
}

export function merkleNode(hash: Hash, left: Uint8Array, right: Uint8Array): Uint8Array {
  return hash(concatBytes(Uint8Array.of(MERKLE.node), left, right));
}

function levelAbove(hash: Hash, level: readonly Uint8Array[]): Uint8Array[] {
  return Array.from({ length: Math.ceil(level.length / 2) }, (_, i) => {
    const [left, right] = [level[2 * i] as Uint8Array, level[2 * i + 1]];
    return right === undefined ? left : merkleNode(hash, left, right);
  });
}

/** Root over leaf hashes in order. @throws CryptoError `seats` if there are none */
export function merkleRoot(hash: Hash, leaves: readonly Uint8Array[]): Uint8Array {
  if (leaves.length === 0) throw new CryptoError("seats", "a Merkle tree has at least one leaf");
  let level = leaves;
  while (level.length > 1) level = levelAbove(hash, level);
  return level[0] as Uint8Array;
}

/** Computes the root of `merkleRoot` from one leaf at a time, with memory for one node of each height. */
export class MerkleStream {
  readonly #hash: Hash;
  /** Roots of the complete subtrees, the highest first. */
  readonly #peaks: Uint8Array[] = [];
  readonly #input = new Uint8Array(1 + 2 * 32).fill(MERKLE.node, 0, 1);
  #count = 0;

  constructor(hash: Hash) {
    this.#hash = hash;
  }

  get count(): number {
    return this.#count;
  }

  /** @param leaf 32 bytes */
  add(leaf: Uint8Array): void {
    let node = leaf;
    for (let left = this.#count++; left % 2 === 1; left = (left - 1) / 2) {
      // Inlines `merkleNode` to reuse the buffer: allocating costs as much as hashing.
      this.#input.set(this.#peaks.pop() as Uint8Array, 1);
      this.#input.set(node, 1 + 32);
      node = this.#hash(this.#input);
    }
    this.#peaks.push(node);
  }

  /** @throws CryptoError `seats` if there are no leaves */
  root(): Uint8Array {
    if (this.#count === 0) throw new CryptoError("seats", "a Merkle tree has at least one leaf");
    return this.#peaks.reduceRight((right, left) => merkleNode(this.#hash, left, right));
  }
}

/** Siblings of leaf `position`, bottom-up; a promoted node has none. */
export function merklePath(hash: Hash, leaves: readonly Uint8Array[], position: number): Uint8Array[] {
  if (!Number.isInteger(position) || position < 0 || position >= leaves.length) {
    throw new CryptoError("seats", `position ${position} is not in a tree of ${leaves.length} leaves`);
  }
  const path: Uint8Array[] = [];
  for (let [level, at] = [leaves, position]; level.length > 1; level = levelAbove(hash, level), at >>= 1) {
    const sibling = level[at ^ 1];
    if (sibling !== undefined) path.push(sibling);
  }
  return path;
}

/** Position of a node in a tree: leaves have height 0, and positions count from the left. */
export interface NodePlace {
  readonly height: number;
  readonly position: number;
}

/**
 * Computes the root from `leaf` at `position` of `count` and its `path`.
 * @param parent hashes two nodes; `merkleNode` if not given
 * @throws CryptoError `length` if the path has the wrong length for the position, or a sibling is not 32 bytes
 */
export function rootFromPath(
  hash: Hash,
  leaf: Uint8Array,
  position: number,
  count: number,
  path: readonly Uint8Array[],
  parent = (left: Uint8Array, right: Uint8Array, _place: NodePlace): Uint8Array => merkleNode(hash, left, right),
): Uint8Array {
  if (!Number.isSafeInteger(count) || !Number.isSafeInteger(position) || position < 0 || position >= count) {
    throw new CryptoError("seats", `position ${position} is not in a tree of ${count} leaves`);
  }
  let [node, at, used, height] = [leaf, position, 0, 0];
  for (let width = count; width > 1; width = Math.ceil(width / 2), at = Math.floor(at / 2)) {
    height++;
    if (at % 2 === 0 && at === width - 1) continue;
    const sibling = path[used++];
    if (sibling?.length !== 32) throw new CryptoError("length", `the Merkle path lacks sibling ${used} of 32 bytes`);
    const place = { height, position: Math.floor(at / 2) };
    node = at % 2 === 0 ? parent(node, sibling, place) : parent(sibling, node, place);
  }
  if (used !== path.length) throw new CryptoError("length", `the Merkle path has ${path.length} siblings, not ${used}`);
  return node;
}
