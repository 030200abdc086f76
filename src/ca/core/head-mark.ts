/**
 * A mark records the revocation heads and proofs that a verifier has seen (docs/protocol/ledger.md, section 1.7). Marks
 * are plain JSON, and merging two of them loses no revocation, so several processes can share one memory.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { drlPosition, isListed, nodesAbove } from "./drl-tree.js";

/** The newest head seen, which must be stored permanently. */
export interface HeadMark {
  readonly number: number;
  /** Seconds since 1970. */
  readonly issued: number;
  /** The known words of the revocation list, as JSON. A verifier that does not store them refuses all older heads. */
  readonly list?: KnownList | undefined;
}

/** The part of a `HeadMark` that lets a verifier accept older heads. Bytes are hexadecimal, times seconds since 1970. */
export interface KnownList {
  /** Merkle root of the newest head. */
  readonly root?: string | undefined;
  /** The newest proof of each word, the newest first. */
  readonly proofs: readonly KnownProof[];
  /** Words in which a device was listed, the most recently seen first. */
  readonly listings: readonly KnownListing[];
  /** Time of the newest head that did not come in a message. */
  readonly obtained: number;
  /** Time of the newest listing that was dropped for lack of room. */
  readonly dropped: number;
}

/** A word of the revocation list with its Merkle path, under the head of the time `issued`. */
export interface KnownProof {
  readonly position: number;
  readonly word: string;
  readonly path: string;
  readonly issued: number;
}

/** A word that is not zero, with the times of the first and the last head under which it was seen. */
export interface KnownListing {
  readonly position: number;
  readonly word: string;
  readonly first: number;
  readonly last: number;
}

export const MAXIMUM_KNOWN_PROOFS = 32;
/** Enough for one listing in each word of a mesh with 262,144 devices. */
export const MAXIMUM_LISTINGS = 1_024;

/** The proof that a device has shown. */
export interface DeviceProof {
  readonly index: number;
  readonly word: Uint8Array;
  readonly path: Uint8Array;
}

/** A revocation head. Without its root, no older head is accepted after it. */
export interface SeenHead {
  readonly number: number;
  readonly issued: number;
  readonly root?: Uint8Array | undefined;
}

/** Returns the mark of one verified head, and of a proof under it. */
export function markOfHead({ number, issued, root }: SeenHead, proof?: DeviceProof, isMessage = false): HeadMark {
  if (root === undefined) return { number, issued };
  const words = (proof === undefined ? [] : [proof]).map(({ index, word, path }) => ({
    position: drlPosition(index).position,
    word: bytesToHex(word),
    path: bytesToHex(path),
    issued,
  }));
  const listings = words
    .filter(({ word }) => /[^0]/.test(word))
    .map(({ position, word }) => ({ position, word, first: issued, last: issued }));
  const obtained = isMessage ? 0 : issued;
  return { number, issued, list: { root: bytesToHex(root), proofs: words, listings, obtained, dropped: 0 } };
}

export function listOf({ list, issued }: HeadMark): KnownList {
  return list ?? { proofs: [], listings: [], obtained: issued, dropped: 0 };
}

/** Compares the time first: a thief of the group keys could sign a number that no later head reaches. */
export function compareHeads(a: HeadMark, b: HeadMark): number {
  return a.issued - b.issued || a.number - b.number;
}

/** Merges two marks. Returns `own` itself if `other` adds nothing. */
export function mergeMarks(own: HeadMark | undefined, other: HeadMark): HeadMark {
  if (own === undefined) return other;
  const order = compareHeads(other, own);
  const { number, issued } = order > 0 ? other : own;
  if (own.list === undefined && other.list === undefined) return order > 0 ? other : own;
  const [a, b] = [listOf(own), listOf(other)];
  const proofs = new Map<number, KnownProof>();
  for (const proof of [...a.proofs, ...b.proofs].toSorted((x, y) => y.issued - x.issued)) {
    if (!proofs.has(proof.position)) proofs.set(proof.position, proof);
  }
  const listings = mergeListings([...a.listings, ...b.listings]);
  const list = {
    root: order > 0 ? b.root : order < 0 ? a.root : (a.root ?? b.root),
    proofs: [...proofs.values()].slice(0, MAXIMUM_KNOWN_PROOFS),
    listings: listings.slice(0, MAXIMUM_LISTINGS),
    obtained: Math.max(a.obtained, b.obtained),
    dropped: Math.max(a.dropped, b.dropped, listings[MAXIMUM_LISTINGS]?.last ?? 0),
  };
  return order <= 0 && JSON.stringify(list) === JSON.stringify(a) ? own : { number, issued, list };
}

function mergeListings(listings: readonly KnownListing[]): KnownListing[] {
  const merged = new Map<string, KnownListing>();
  for (const { position, word, first, last } of listings) {
    const key = `${position} ${word}`;
    const known = merged.get(key) ?? { first, last };
    merged.set(key, { position, word, first: Math.min(first, known.first), last: Math.max(last, known.last) });
  }
  return [...merged.values()].toSorted((x, y) => y.last - x.last);
}

/**
 * Whether a device is known not to be in the newest list: a subtree with its word is unchanged since its own proof, in
 * which its bit is not set, or the verifier has the newest word. Leaves are hashed with their position, so a hash
 * identifies a subtree.
 */
export function isKnownClear({ root, proofs }: KnownList, shown: DeviceProof): boolean {
  const { position, bit } = drlPosition(shown.index);
  const current = new Set([root]);
  for (const known of proofs) {
    const [word, path] = [hexToBytes(known.word), hexToBytes(known.path)];
    const nodes = nodesAbove(known.position, { word, path }).map(bytesToHex);
    const unchanged = nodes.findLastIndex((node) => current.has(node));
    if (unchanged >= 0 && known.position === position) return !isListed(word, bit);
    for (let height = 0; height < unchanged; height++) {
      current.add(nodes[height]).add(known.path.slice(64 * height, 64 * (height + 1)));
    }
  }
  return nodesAbove(position, shown).some((node) => current.has(bytesToHex(node)));
}

/** Whether a device was seen on the list under a head of the time `from` or later, and under one until `until`. */
export function wasListed({ listings }: KnownList, index: number, from: number, until: number): boolean {
  const { position, bit } = drlPosition(index);
  return listings.some(
    (one) => one.position === position && one.last >= from && one.first <= until && isListed(hexToBytes(one.word), bit),
  );
}
