/**
 * The Merkle tree over a customer's key records (docs/protocol.md, section 21.6). Its place for a key follows from the key's id, so that
 * a tree has one record for each key, and a proof for one key is enough to compute the root after that key has changed.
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

/** What a tree has at the place of a key. */
export interface KeyProof {
  /** Hashes beside the path, from the root down. */
  readonly siblings: readonly Uint8Array[];
  /** The entry at the end of the path: that of the key, or of another one with the same first bits; null if there is none. */
  readonly entry: KeyEntry | null;
}

interface Leaf extends KeyEntry {
  hash?: Uint8Array;
}

/** Has two entries or more. */
interface Branch {
  readonly left: Node;
  readonly right: Node;
  hash?: Uint8Array;
}

/** A part of a tree that a proof does not show. */
interface Hidden {
  readonly hash: Uint8Array;
}

type Node = Leaf | Branch | Hidden | undefined;

export const KEY_ID_BITS = 128;
/** Hash of a part without entries. */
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
   * The part of a tree that a proof shows.
   * @throws Refusal `malformed` if the entry of the proof does not belong at the place of the key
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

  /** 32 bytes; zeros for no entries. */
  get root(): Uint8Array {
    return hashOf(this.#top);
  }

  /** The same tree with another digest for a key. */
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

/** An entry that replaces another one or is added, with its place in the tree after all changes before it. */
export interface EntryChange extends KeyEntry {
  readonly proof: KeyProof;
}

/**
 * Roots of a tree before and after changes; undefined if the proofs do not follow one another, or there are none.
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
  if (!("keyId" in node)) throw malformed("proof", "does not reach the place of the key");
  if (equalBytes(node.keyId, leaf.keyId)) return leaf;
  const branch = isRight(node.keyId, depth) ? { left: undefined, right: node } : { left: node, right: undefined };
  return insert(branch, depth, leaf);
}

/** Computed when it is needed, and once: most nodes of a tree that is being built are replaced. */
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
