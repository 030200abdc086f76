/**
 * The Revocation statement (docs/protocol/ledger.md, section 1.6): bits of the revocation list, set permanently by a
 * committee signature.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { drlPosition } from "./drl.js";
import { toBytes } from "../../base/crypto/bytes.js";
import { statementDigest } from "../../base/statements/eip712.js";

/** Words of the list and, for each, the bits to set. */
export interface RevocationEntries {
  /** Ascending. */
  readonly words: readonly number[];
  /** 32 bytes each, big-endian. */
  readonly masks: readonly Uint8Array[];
}

/** Maximum number of words that contracts and members accept in one revocation, hold or release. */
export const MAXIMUM_WORDS = 512;

/**
 * Number of words at which senders split. A new word costs some 23,400 gas on the fork Osaka and 111,000 on Amsterdam,
 * whatever number of its 256 devices is set. A part stays below 2^24 gas (EIP-7825) on both.
 */
export const WORDS_AT_ONCE = 128;

/**
 * The maximum lifetime in seconds of a revocation that operators have not approved: long enough to submit it, but too
 * short to save it for later use.
 */
export const MAXIMUM_EXPIRY_SECONDS = 3_600;

/**
 * Splits devices, in ascending order without duplicates, into parts of at most `devices` devices and `WORDS_AT_ONCE`
 * words.
 */
export function revocationParts(indexes: readonly number[], devices: number): readonly (readonly number[])[] {
  const parts: number[][] = [];
  let words = 0;
  let last: number | undefined;
  for (const index of [...new Set(indexes)].sort((a, b) => a - b)) {
    const { position } = drlPosition(index);
    const isNew = position !== last;
    const part = parts.at(-1);
    if (part === undefined || part.length === devices || (isNew && words === WORDS_AT_ONCE)) {
      parts.push([index]);
      words = 1;
    } else {
      part.push(index);
      if (isNew) words += 1;
    }
    last = position;
  }
  return parts;
}

/** Converts device indexes to the positions of words in the revocation list, each with a mask of the bits to set. */
export function revocationEntries(indexes: readonly number[]): RevocationEntries {
  const masks = new Map<number, Uint8Array>();
  for (const index of indexes) {
    const { position, bit } = drlPosition(index);
    const mask = masks.get(position) ?? new Uint8Array(32);
    mask[31 - (bit >> 3)] = (mask[31 - (bit >> 3)] as number) | (1 << (bit & 7));
    masks.set(position, mask);
  }
  const words = [...masks.keys()].sort((a, b) => a - b);
  return { words, masks: words.map((word) => masks.get(word) as Uint8Array) };
}

/** keccak256(abi.encodePacked(uint32[] words, uint256[] masks)): packed arrays pad every element to 32 bytes. */
export function revocationEntriesHash({ words, masks }: RevocationEntries): Uint8Array {
  return keccak_256(concatBytes(...words.map((word) => toBytes(word, 32)), ...masks));
}

/**
 * Returns the digest that the committee signs, 32 bytes.
 * @param revocations EIP-712 domain separator of the RevocationList
 * @param expiry until when the ledger accepts it, seconds since 1970
 */
export function revocationDigest(
  revocations: Uint8Array,
  entries: RevocationEntries,
  reason: number,
  expiry: number,
): Uint8Array {
  return statementDigest(revocations, "Revocation", { entriesHash: revocationEntriesHash(entries), reason, expiry });
}
