import { expect } from "chai";

import { WORDS_AT_ONCE, revocationEntries, revocationParts } from "../../../src/ca/core/revocation.js";

const range = (count: number, step = 1): number[] => Array.from({ length: count }, (_, i) => i * step);

describe("the parts of a long revocation", () => {
  it("splits a long revocation into sorted parts without duplicates", () => {
    expect(revocationParts([9, 3, 700, 3], 1_024)).to.deep.equal([[3, 9, 700]]);
    expect(revocationParts([], 1_024)).to.deep.equal([]);
    const dense = revocationParts(range(2_500), 1_024);
    expect(dense.map(({ length }) => length)).to.deep.equal([1_024, 1_024, 452]);
    expect(dense.flat()).to.deep.equal(range(2_500));
  });

  it("limits each part of a revocation to the bitmap words that one transaction can change", () => {
    const scattered = revocationParts(range(300, 256), 1_024);
    expect(scattered.map((part) => revocationEntries(part).words.length)).to.deep.equal([128, 128, 44]);
    const mixed = revocationParts([...range(WORDS_AT_ONCE + 1, 256), 1], 1_024);
    expect(mixed.map(({ length }) => length)).to.deep.equal([WORDS_AT_ONCE + 1, 1]);
  });
});
