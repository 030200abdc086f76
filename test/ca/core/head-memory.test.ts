import { expect } from "chai";

import { type HeadMark, HeadMemory } from "../../../src/ca/core/head-memory.js";
import { codeOfCall } from "../../errors.js";

describe("the memory of revocation heads", () => {
  const mark = { number: 5, issued: 100 };
  const verdict = (head: HeadMark, since?: number) =>
    codeOfCall(() => new HeadMemory(mark, () => undefined).checkOrder(head, since));

  it("refuses a head with an earlier number or an earlier time", () => {
    expect(verdict(mark)).to.equal("done");
    expect(verdict({ number: 4, issued: 101 })).to.equal("head-rollback");
    expect(verdict({ number: 6, issued: 99 })).to.equal("head-rollback");
  });

  it("accepts an earlier number only across a change of the group keys", () => {
    const verdicts = [99, 100, 101].map((since) => verdict({ number: 4, issued: 101 }, since));
    expect(verdicts).to.deep.equal(["head-rollback", "done", "head-rollback"]);
  });

  it("stores the mark whenever its number or its time changes", () => {
    const stored: HeadMark[] = [];
    const memory = new HeadMemory(mark, (next) => void stored.push(next));
    const later = [
      { number: 6, issued: 100 },
      { number: 6, issued: 101 },
    ];
    for (const head of [mark, ...later]) memory.remember(head, Uint8Array.of(1));
    expect(stored).to.deep.equal(later);
  });
});
