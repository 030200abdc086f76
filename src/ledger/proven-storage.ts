/**
 * Caches the trie nodes from a contract's storage proofs. Trie nodes are addressed by hash, so a cached node is valid
 * under any root that leads to it, and values read from the cache are still proven. After a storage change, only the
 * path to the changed word must be fetched.
 */
import { BoundedMap } from "../base/collections/bounded-map.js";
import { knownStorage } from "./state-proof.js";
import type { TrieNode } from "./trie-proof.js";

/** Cache capacity. The revocation list for a million devices, 1 % of them revoked, has about 5,000 trie nodes. */
const NODES = 8_192;
/** Few roots are needed, because requests use only the most recent finalised blocks. */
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

  /** Whether prefetching trie nodes is worthwhile: the block's storage root is known, and the cache has room. */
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
