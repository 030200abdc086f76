/**
 * Decodes the argument `entries` of the revocation list's events to device indexes. Each entry has 36 bytes: a word's
 * number, and a bitmask of its 256 devices.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { WORD_BITS, drlPosition, isListed } from "../ca/core/drl.js";

export interface Entry {
  readonly word: number;
  /** 32 bytes; device 256 * word is the lowest bit of the last byte. */
  readonly mask: Uint8Array;
}

const DIGITS = 72;
const WORD_DIGITS = 8;

/**
 * Yields the word number and bitmask of each entry.
 * @param entries in hexadecimal; an incomplete entry at the end is ignored
 */
export function* entriesOf(entries: string): Generator<Entry> {
  for (let at = 2; at + DIGITS <= entries.length; at += DIGITS) {
    yield {
      word: Number.parseInt(entries.slice(at, at + WORD_DIGITS), 16),
      mask: hexToBytes(entries.slice(at + WORD_DIGITS, at + DIGITS)),
    };
  }
}

/** Whether an entry contains a device. */
export function isIn({ word, mask }: Entry, index: number): boolean {
  const { position, bit } = drlPosition(index);
  return word === position && isListed(mask, bit);
}

export function bitsOf(mask: Uint8Array): number {
  let bits = 0;
  for (let byte of mask) for (; byte !== 0; byte &= byte - 1) bits++;
  return bits;
}

/** Ranges of consecutive devices, `[first, last]`, at most `limit` of them. */
export function runsOf({ word, mask }: Entry, limit: number): (readonly [number, number])[] {
  const runs: [number, number][] = [];
  for (let bit = 0; bit < WORD_BITS; bit++) {
    if (!isListed(mask, bit)) continue;
    const index = word * WORD_BITS + bit;
    const last = runs.at(-1);
    if (last !== undefined && last[1] === index - 1) last[1] = index;
    else if (runs.length === limit) break;
    else runs.push([index, index]);
  }
  return runs;
}
