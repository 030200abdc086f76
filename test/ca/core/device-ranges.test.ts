import { expect } from "chai";

import {
  type DeviceRange,
  entriesOfRanges,
  mergedRanges,
  overlapOf,
  rangeOfText,
  rangesInParts,
} from "../../../src/ca/core/device-ranges.js";
import { WORDS_AT_ONCE, revocationEntries, revocationParts } from "../../../src/ca/core/revocation.js";

const indexesOf = (ranges: readonly DeviceRange[]): number[] =>
  ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i));

describe("ranges of devices", () => {
  const EDGES = [0, 1, 254, 255, 256, 257, 600];
  const ALL = EDGES.flatMap((first) => EDGES.filter((last) => last >= first).map((last): DeviceRange => [first, last]));

  it("have the entries and the overlap of their indexes", () => {
    for (const a of ALL) {
      for (const b of ALL) {
        const [these, those] = [indexesOf([a]), new Set(indexesOf([b]))];
        expect(entriesOfRanges(mergedRanges([a, b]))).to.deep.equal(revocationEntries([...these, ...those]));
        expect(indexesOf(overlapOf([a], [b])).join()).to.equal(these.filter((index) => those.has(index)).join());
      }
    }
  });

  it("are split like their indexes, also with two ranges in the last word of a part", () => {
    const end = 256 * WORDS_AT_ONCE;
    const ranges: DeviceRange[] = [
      [3, 3],
      [200, end - 9],
      [end - 5, end + 300],
      [2 * end, 2 * end],
    ];
    expect(rangesInParts(ranges, WORDS_AT_ONCE).map((part) => indexesOf(part).join())).to.deep.equal(
      revocationParts(indexesOf(ranges), Infinity).map((part) => part.join()),
    );
  });

  it("are read from an index or two, and from nothing else", () => {
    expect(["7", "0-19"].map(rangeOfText)).to.deep.equal([
      [7, 7],
      [0, 19],
    ]);
    for (const text of ["", "007", "9-3", "1-", "-1", "1e3", "7\n", String(2 ** 30)])
      expect(rangeOfText(text), text).to.equal(undefined);
  });
});
