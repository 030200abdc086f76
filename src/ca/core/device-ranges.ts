/** Sets of devices as ranges of indexes, for revocations of whole batches and fleets. */
import { toBytes } from "../../base/crypto/bytes.js";
import { WORD_BITS } from "./drl.js";
import type { RevocationEntries } from "./revocation.js";

/** Both ends are inclusive. */
export type DeviceRange = readonly [first: number, last: number];

const wordOf = (index: number): number => Math.floor(index / WORD_BITS);

/** Converts `7` or `256-275`; undefined for any other text, or an index beyond those of a mesh. */
export function rangeOfText(text: string): DeviceRange | undefined {
  const [, first, last = first] = /^(0|[1-9][0-9]{0,9})(?:-(0|[1-9][0-9]{0,9}))?$/.exec(text) ?? [];
  return Number(first) <= Number(last) && Number(last) < 2 ** 30 ? [Number(first), Number(last)] : undefined;
}

export function rangeInWords([first, last]: DeviceRange): string {
  return first === last ? String(first) : `${first}-${last}`;
}

export function countOfRanges(ranges: readonly DeviceRange[]): number {
  return ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
}

/** Returns the same devices in the fewest ranges, ascending. */
export function mergedRanges(ranges: readonly DeviceRange[]): DeviceRange[] {
  const merged: [number, number][] = [];
  for (const [first, last] of ranges.toSorted(([a], [b]) => a - b)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last);
    else merged.push([first, last]);
  }
  return merged;
}

/** Returns the devices that are in both sets. Neither may contain a device twice. */
export function overlapOf(these: readonly DeviceRange[], those: readonly DeviceRange[]): DeviceRange[] {
  return these.flatMap(([first, last]) =>
    those
      .filter(([from, to]) => from <= last && first <= to)
      .map(([from, to]): DeviceRange => [Math.max(first, from), Math.min(last, to)]),
  );
}

/** Splits merged ranges into parts of at most `words` words, for one transaction each. */
export function rangesInParts(ranges: readonly DeviceRange[], words: number): DeviceRange[][] {
  const parts: DeviceRange[][] = [];
  let [room, lastWord] = [0, -1];
  for (const [first, last] of ranges) {
    for (let from = first; from <= last;) {
      // A word shared with the previous range has already been counted.
      if (wordOf(from) === lastWord) room += 1;
      if (room === 0) {
        parts.push([]);
        room = words;
      }
      const to = Math.min(last, (wordOf(from) + room) * WORD_BITS - 1);
      parts.at(-1)?.push([from, to]);
      room -= wordOf(to) - wordOf(from) + 1;
      [lastWord, from] = [wordOf(to), to + 1];
    }
  }
  return parts;
}

/** Converts merged ranges to the positions of words in the revocation list, each with a mask of the bits to set. */
export function entriesOfRanges(ranges: readonly DeviceRange[]): RevocationEntries {
  const masks = new Map<number, bigint>();
  for (const [first, last] of ranges) {
    for (let word = wordOf(first); word <= wordOf(last); word++) {
      const [low, high] = [Math.max(first - word * WORD_BITS, 0), Math.min(last - word * WORD_BITS + 1, WORD_BITS)];
      masks.set(word, (masks.get(word) ?? 0n) | ((1n << BigInt(high)) - (1n << BigInt(low))));
    }
  }
  return { words: [...masks.keys()], masks: [...masks.values()].map((mask) => toBytes(mask, 32)) };
}
