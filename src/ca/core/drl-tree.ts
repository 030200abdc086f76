/**
 * The Merkle tree over the words of the revocation list (docs/protocol/ledger.md, section 1.7), with updates and proofs
 * for single words.
 *
 * Leaves are hashed with their position, so empty regions have no common hash. Only the levels above groups of 64
 * leaves are stored: a mesh of a billion devices needs 8 MB, and an update some 150 hashes. A proof needs as many,
 * unless its group is among those of recent proofs.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { Hash } from "../../base/crypto/merkle.js";
import { MERKLE } from "../../base/statements/tags.js";

const HASH = 32;
const GROUP_DEPTH = 6;
const GROUP = 1 << GROUP_DEPTH;
/** The number of groups whose nodes are kept for further proofs: 1 MB, for four million devices. */
const PROVEN_GROUPS = 256;
const EMPTY_WORD = new Uint8Array(HASH);

/** Number of devices in one word of the revocation list. */
export const WORD_BITS = 256;
/** Maximum number of words: about a billion devices. */
export const MAXIMUM_WORDS = 1 << 22;
/** Maximum number of devices in a mesh, and so in one grant: each needs a bit in the revocation list. */
export const MAXIMUM_INDEXES = 256 * MAXIMUM_WORDS;

const leafInput = new Uint8Array(1 + 4 + HASH).fill(MERKLE.leaf, 0, 1);
const leafPosition = new DataView(leafInput.buffer);
const nodeInput = new Uint8Array(1 + 2 * HASH).fill(MERKLE.node, 0, 1);

/**
 * SHA-256(0x00 | u32 position | word)
 * @example
 * ```ts
 * drlLeaf(0, new Uint8Array(32)).length; // => 32
 * ```
 */
export function drlLeaf(position: number, word: Uint8Array): Uint8Array {
  return sha256(leafBytes(position, word));
}

function leafBytes(position: number, word: Uint8Array): Uint8Array {
  leafPosition.setUint32(1, position);
  leafInput.set(word, 5);
  return leafInput;
}

/**
 * SHA-256(0x01 | left | right)
 * @example
 * ```ts
 * const [left, right] = [drlLeaf(0, new Uint8Array(32)), drlLeaf(1, new Uint8Array(32))];
 * drlNode(left, right); // => new DrlTree(2).root()
 * ```
 */
export function drlNode(left: Uint8Array, right: Uint8Array): Uint8Array {
  return sha256(nodeBytes(left, right));
}

function nodeBytes(left: Uint8Array, right: Uint8Array): Uint8Array {
  nodeInput.set(left, 1);
  nodeInput.set(right, 1 + HASH);
  return nodeInput;
}

/**
 * Levels above the leaves of a list with `words` words, padded to the next power of two.
 * @example
 * ```ts
 * drlDepth(4096); // => 12
 * ```
 */
export function drlDepth(words: number): number {
  return words <= 1 ? 0 : 32 - Math.clz32(words - 1);
}

export interface WordProof {
  /** The word at the position, 32 bytes, bit 0 the least significant. */
  readonly word: Uint8Array;
  /** Siblings bottom-up, 32 bytes each. */
  readonly path: Uint8Array;
}

/**
 * Word and bit of a device: bit 0 is the least significant of word 0.
 * @example
 * ```ts
 * drlPosition(260); // => { position: 1, bit: 4 }
 * ```
 */
export function drlPosition(index: number): { readonly position: number; readonly bit: number } {
  return { position: Math.floor(index / WORD_BITS), bit: index % WORD_BITS };
}

/**
 * Whether `bit` is set in a word of the list; also true if the word has no such bit.
 * @example
 * ```ts
 * isListed(new Uint8Array(32).fill(1, 31), 0); // => true
 * ```
 */
export function isListed(word: Uint8Array, bit: number): boolean {
  // A bit that the word lacks must not read as "not revoked".
  if (word.length !== 32 || !Number.isInteger(bit) || bit < 0 || bit >= WORD_BITS) return true;
  return (((word[31 - (bit >> 3)] as number) >> (bit & 7)) & 1) === 1;
}

/** Returns the hashes from the leaf of a word up to the root. */
export function nodesAbove(position: number, { word, path }: WordProof): Uint8Array[] {
  let node = drlLeaf(position, word);
  const nodes = [node];
  for (let height = 0; height < path.length / HASH; height++) {
    const sibling = path.subarray(HASH * height, HASH * (height + 1));
    // Divide instead of using `>>`, which would treat a 32-bit position as signed.
    const isRight = Math.floor(position / 2 ** height) % 2 === 1;
    nodes.push((node = isRight ? drlNode(sibling, node) : drlNode(node, sibling)));
  }
  return nodes;
}

/** Returns the siblings of a node of the first level, and of its ancestors in the further ones. */
function siblingsOf(node: number, levels: readonly Uint8Array[]): Uint8Array[] {
  return levels.map((level, height) => {
    const start = ((node >> height) ^ 1) * HASH;
    return level.subarray(start, start + HASH);
  });
}

/**
 * The Merkle tree over the words of the revocation list.
 * @example
 * ```ts
 * const tree = new DrlTree(2); // 512 devices
 * tree.setWord(1, new Uint8Array(32).fill(1, 31)); // revokes device 256
 * isListed(tree.prove(1).word, 0); // => true
 * ```
 */
export class DrlTree {
  readonly #content = new Map<number, Uint8Array>();
  /** Levels from the groups' roots (0) to the root, 32 bytes per node. */
  #levels: Uint8Array[] = [];
  readonly #stale = new Set<number>();
  /** The levels below the root of each recently proven group, 32 bytes per node. */
  readonly #proven = new BoundedMap<number, readonly Uint8Array[]>(PROVEN_GROUPS);
  #words = 0;
  readonly #hash: Hash;

  /**
   * @param words length of the list: max(1, ceil(devices / 256))
   * @param hash another implementation of SHA-256
   */
  constructor(words: number, hash: (bytes: Uint8Array) => Uint8Array = sha256) {
    this.#hash = hash;
    this.resize(words);
  }

  get words(): number {
    return this.#words;
  }

  /** Extends the list; it never shrinks, since indexes are only added. @throws RangeError */
  resize(words: number): void {
    if (!Number.isInteger(words) || words < Math.max(1, this.#words) || words > MAXIMUM_WORDS) {
      throw new RangeError(`a list of ${this.#words} words cannot be resized to ${words} (at most ${MAXIMUM_WORDS})`);
    }
    const groupsBefore = (this.#levels[0]?.length ?? 0) / HASH;
    this.#words = words;
    const groups = 1 << Math.max(0, drlDepth(words) - GROUP_DEPTH);
    if (groups === groupsBefore && groups > 1) return;
    this.#levels = Array.from({ length: drlDepth(groups) + 1 }, (_, level) => {
      const nodes = new Uint8Array((groups >> level) * HASH);
      nodes.set((this.#levels[level] ?? nodes).subarray(0, nodes.length));
      return nodes;
    });
    for (let group = groupsBefore > 1 ? groupsBefore : 0; group < groups; group++) this.#stale.add(group);
    // The former root is now one of several nodes: updating any group recomputes the new levels.
    this.#stale.add(0);
  }

  /** The word at `position`, 32 bytes. */
  word(position: number): Uint8Array {
    return this.#content.get(position) ?? EMPTY_WORD;
  }

  /** @param word 32 bytes, bit 0 the least significant. @throws RangeError */
  setWord(position: number, word: Uint8Array): void {
    this.#expectPosition(position);
    if (word.length !== HASH) throw new RangeError(`a word of the list must have ${HASH} bytes, not ${word.length}`);
    if (word.every((byte) => byte === 0)) this.#content.delete(position);
    else this.#content.set(position, word.slice());
    this.#stale.add(position >> GROUP_DEPTH);
  }

  root(): Uint8Array {
    this.#update();
    return (this.#levels.at(-1) as Uint8Array).slice();
  }

  /** Returns the Merkle proof for the word at `position`. @throws RangeError if the list has no word at `position` */
  prove(position: number): WordProof {
    this.#expectPosition(position);
    this.#update();
    const group = position >> GROUP_DEPTH;
    const within = this.#proven.remember(group, () =>
      this.#groupLevels(group)
        .slice(0, -1)
        .map((nodes) => concatBytes(...nodes)),
    );
    const path = concatBytes(...siblingsOf(position % GROUP, within), ...siblingsOf(group, this.#levels.slice(0, -1)));
    return { word: this.word(position).slice(), path };
  }

  #expectPosition(position: number): void {
    if (!Number.isInteger(position) || position < 0 || position >= this.#words) {
      throw new RangeError(`the list has words 0 to ${this.#words - 1}, not ${position}`);
    }
  }

  /** Computes all levels of one group, from its leaves to its root. */
  #groupLevels(group: number): Uint8Array[][] {
    const width = 1 << Math.min(GROUP_DEPTH, drlDepth(this.#words));
    const first = group << GROUP_DEPTH;
    const levels = [Array.from({ length: width }, (_, i) => this.#hash(leafBytes(first + i, this.word(first + i))))];
    for (let below = levels[0] as Uint8Array[]; below.length > 1; below = levels.at(-1) as Uint8Array[]) {
      levels.push(
        Array.from({ length: below.length / 2 }, (_, i) =>
          this.#hash(nodeBytes(below[2 * i] as Uint8Array, below[2 * i + 1] as Uint8Array)),
        ),
      );
    }
    return levels;
  }

  #update(): void {
    let changed = new Set(this.#stale);
    for (const group of changed) {
      this.#proven.delete(group);
      const [root] = this.#groupLevels(group).at(-1) as [Uint8Array];
      (this.#levels[0] as Uint8Array).set(root, group * HASH);
    }
    for (let height = 1; height < this.#levels.length; height++) {
      const [below, level] = [this.#levels[height - 1], this.#levels[height]] as [Uint8Array, Uint8Array];
      changed = new Set([...changed].map((node) => node >> 1));
      for (const node of changed) {
        const left = 2 * node * HASH;
        const input = nodeBytes(below.subarray(left, left + HASH), below.subarray(left + HASH, left + 2 * HASH));
        level.set(this.#hash(input), node * HASH);
      }
    }
    this.#stale.clear();
  }
}
