/**
 * Cache for the upper levels of manifests. Devices of a batch share them, so a validator that enrols many devices
 * hashes each pair of nodes only once. Results are the same without the cache.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { treeKeccak } from "../../base/crypto/keccak.js";
import { type NodePlace, merkleNode } from "../../base/crypto/merkle.js";

const HASH = 32;
/** Number of cached levels below the root: 256 KiB a batch. */
const LEVELS = 12;
/** Number of cached batches; the least recently used one is removed first. */
const BATCHES = 64;

/** Computes the root of one batch from a leaf. */
export interface ManifestWalk {
  /** Returns the parent of two nodes. */
  node(left: Uint8Array, right: Uint8Array, place: NodePlace): Uint8Array;
  /** Called when the computed root matches the manifest's: its nodes are then cached. */
  keep(): void;
}

/**
 * Caches verified nodes of manifest Merkle trees, so that later proofs need fewer hashes.
 * @example
 * ```ts
 * const nodes = new ManifestNodes(); // for all devices that a validator enrols
 * const entry = { index: 256, salt: new Uint8Array(32), key: device.key, deviceClass: 0 };
 * const tree = new ManifestTree(manifestLeaf(entry));
 * checkManifest(entry, { root: tree.root(), base: 256, count: 1, path: tree.path(0) }, nodes); // => undefined
 * ```
 */
export class ManifestNodes {
  /** By root: nodes in heap order, 1 the root and 2i, 2i + 1 below i; zeros if unknown. */
  readonly #batches = new BoundedMap<string, Uint8Array>(BATCHES);

  walk(root: Uint8Array, count: number): ManifestWalk {
    const name = bytesToHex(root);
    const nodes = this.#batches.get(name);
    const depth = Math.ceil(Math.log2(count));
    const hashed: [index: number, node: Uint8Array][] = [];
    return {
      node(left, right, { height, position }) {
        const level = depth - height;
        if (level >= LEVELS) return merkleNode(treeKeccak, left, right);
        const index = 2 ** level + position;
        if (isAt(nodes, 2 * index, left) && isAt(nodes, 2 * index + 1, right)) return at(nodes, index).slice();
        const parent = merkleNode(treeKeccak, left, right);
        hashed.push([index, parent], [2 * index, left], [2 * index + 1, right]);
        return parent;
      },
      keep: () => {
        const kept = nodes ?? new Uint8Array(HASH << (LEVELS + 1));
        for (const [index, node] of hashed) kept.set(node, HASH * index);
        this.#batches.set(name, kept);
      },
    };
  }
}

function at(nodes: Uint8Array, index: number): Uint8Array {
  return nodes.subarray(HASH * index, HASH * (index + 1));
}

function isAt(nodes: Uint8Array | undefined, index: number, node: Uint8Array): nodes is Uint8Array {
  return nodes !== undefined && equalBytes(at(nodes, index), node);
}
