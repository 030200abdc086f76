/**
 * Storage of one contract from the nodes of earlier proofs. A node is named by its hash, so it is valid at any block whose
 * root leads to it, and a word that is read from them is proven like one from an endpoint. After a change only the nodes on
 * the path to the changed word are unknown.
 */
import { BoundedMap } from "../collections/bounded-map.js";
import { knownStorage } from "./state-proof.js";
import type { TrieNode } from "./trie-proof.js";

/** The revocation list of a million devices with 1 % revoked has some 5,000 nodes. */
const NODES = 8_192;
/** Requests use the newest final block, or one that was so a moment ago. */
const ROOTS = 8;

export class ProvenStorage {
  /** Verified nodes by their hash. */
  readonly nodes = new BoundedMap<string, TrieNode>(NODES);
  /** Proven storage roots, by state root and address. */
  readonly #roots = new BoundedMap<string, string>(ROOTS);

  /** Notes the storage root that a proof has shown for an account. */
  proven(stateRoot: string, address: string, storageRoot: string): void {
    this.#roots.set(stateRoot + address, storageRoot);
  }

  /** Returns whether nodes that are not needed yet are worth proving: the block's root is known, and they displace none. */
  wantsNodes(stateRoot: string, address: string): boolean {
    return this.#roots.has(stateRoot + address) && this.nodes.size < NODES;
  }

  /** Returns the words in these slots; undefined if one of them needs a proof. */
  read(stateRoot: string, address: string, slots: readonly bigint[]): readonly bigint[] | undefined {
    const root = this.#roots.get(stateRoot + address);
    if (root === undefined) return undefined;
    const words = slots.map((slot) => knownStorage(root, slot, this.nodes));
    return words.every((word) => word !== undefined) ? words : undefined;
  }
}
