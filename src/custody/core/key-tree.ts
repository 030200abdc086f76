/**
 * Merkle tree over a customer's key records (docs/protocol/custody.md, section 6). The bits of a key's id determine
 * its path, so each key has exactly one leaf, and the proof for a key suffices to compute the root after that key
 * changes.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { malformed } from "../../base/encoding/refusal.js";
import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { MERKLE } from "../../base/statements/tags.js";

/** The digest of the record of one key. */
export interface KeyEntry {
  /** 16 bytes. */
  readonly keyId: Uint8Array;
  /** 32 bytes. */
  readonly digest: Uint8Array;
}

/** Proof that a key is present in the tree or absent from it. */
export interface KeyProof {
  /** Sibling hashes along the path, from the root down. */
  readonly siblings: readonly Uint8Array[];
  /**
   * The entry at the end of the path: that of the key, or of another one with the same first bits; null if there is
   * none.
   */
  readonly entry: KeyEntry | null;
}

interface Leaf extends KeyEntry {
  hash?: Uint8Array;
}

/** An inner node, with at least two entries below it. */
interface Branch {
  readonly left: Node;
  readonly right: Node;
  hash?: Uint8Array;
}

/** A subtree of which a proof reveals only the hash. */
interface Hidden {
  readonly hash: Uint8Array;
}

type Node = Leaf | Branch | Hidden | undefined;

export const KEY_ID_BITS = 128;
/** Hash of an empty subtree. */
const EMPTY = new Uint8Array(32);

export class KeyTree {
  readonly #top: Node;

  private constructor(top: Node) {
    this.#top = top;
  }

  static readonly empty = new KeyTree(undefined);

  static of(entries: Iterable<KeyEntry>): KeyTree {
    let top: Node;
    for (const entry of entries) top = insert(top, 0, { ...entry });
    return new KeyTree(top);
  }

  /**
   * Builds the partial tree that a proof reveals.
   * @throws Refusal `malformed` if the proof's entry does not lie on the key's path
   */
  static shown(keyId: Uint8Array, { siblings, entry }: KeyProof): KeyTree {
    const isAtPlace =
      entry === null || siblings.every((_, depth) => isRight(entry.keyId, depth) === isRight(keyId, depth));
    if (!isAtPlace || siblings.length > KEY_ID_BITS) throw malformed("proof", "has an entry that belongs elsewhere");
    let node: Node = entry === null ? undefined : { ...entry };
    for (const [i, hash] of siblings.toReversed().entries()) {
      const beside = { hash };
      node = isRight(keyId, siblings.length - 1 - i) ? { left: beside, right: node } : { left: node, right: beside };
    }
    return new KeyTree(node);
  }

  /** The Merkle root, 32 bytes; zeros for an empty tree. */
  get root(): Uint8Array {
    return hashOf(this.#top);
  }

  /** Returns a copy of the tree with the entry added or replaced. */
  with(entry: KeyEntry): KeyTree {
    return new KeyTree(insert(this.#top, 0, { ...entry }));
  }

  digestOf(keyId: Uint8Array): Uint8Array | undefined {
    const { entry } = this.prove(keyId);
    return entry !== null && equalBytes(entry.keyId, keyId) ? entry.digest : undefined;
  }

  prove(keyId: Uint8Array): KeyProof {
    const siblings: Uint8Array[] = [];
    let node = this.#top;
    while (node !== undefined && "left" in node) {
      const [next, beside]: [Node, Node] = isRight(keyId, siblings.length)
        ? [node.right, node.left]
        : [node.left, node.right];
      siblings.push(hashOf(beside));
      node = next;
    }
    return {
      siblings,
      entry: node !== undefined && "keyId" in node ? { keyId: node.keyId, digest: node.digest } : null,
    };
  }
}

/** An entry to add or replace, with its proof against the tree that results from all preceding changes. */
export interface EntryChange extends KeyEntry {
  readonly proof: KeyProof;
}

/**
 * Returns the Merkle roots before and after a series of changes. Returns undefined if there are no changes, or if a
 * proof does not match the root after the previous change.
 * @throws Refusal `malformed` for a wrong proof
 */
export function rootsOf(
  changes: readonly EntryChange[],
): { readonly previousRoot: Uint8Array; readonly root: Uint8Array } | undefined {
  let [previousRoot, root]: (Uint8Array | undefined)[] = [];
  for (const { keyId, digest, proof } of changes) {
    const before = KeyTree.shown(keyId, proof);
    previousRoot ??= before.root;
    if (!equalBytes(before.root, root ?? before.root)) return undefined;
    root = before.with({ keyId, digest }).root;
  }
  return previousRoot && root && { previousRoot, root };
}

function isRight(keyId: Uint8Array, depth: number): boolean {
  return (((keyId[depth >> 3] as number) >> (7 - (depth & 7))) & 1) === 1;
}

function insert(node: Node, depth: number, leaf: Leaf): Node {
  if (node === undefined) return leaf;
  if ("left" in node) {
    const { left, right } = node;
    return isRight(leaf.keyId, depth)
      ? { left, right: insert(right, depth + 1, leaf) }
      : { left: insert(left, depth + 1, leaf), right };
  }
  if (!("keyId" in node)) throw malformed("proof", "does not reach the key's position in the tree");
  if (equalBytes(node.keyId, leaf.keyId)) return leaf;
  const branch = isRight(node.keyId, depth) ? { left: undefined, right: node } : { left: node, right: undefined };
  return insert(branch, depth, leaf);
}

/** Hashes lazily and caches the result, because most nodes are replaced while a tree is being built. */
function hashOf(node: Node): Uint8Array {
  if (node === undefined) return EMPTY;
  if (node.hash !== undefined) return node.hash;
  const hashed =
    "left" in node
      ? [Uint8Array.of(MERKLE.node), hashOf(node.left), hashOf(node.right)]
      : "keyId" in node
        ? [Uint8Array.of(MERKLE.leaf), node.keyId, node.digest]
        : [];
  const hash = sha256(concatBytes(...hashed));
  (node as Leaf | Branch).hash = hash;
  return hash;
}
