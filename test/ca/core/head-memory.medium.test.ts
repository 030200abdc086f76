import { expect } from "chai";

import { MAXIMUM_LISTINGS, markOfHead, mergeMarks } from "../../../src/ca/core/head-mark.js";
import { type HeadMark, HeadMemory } from "../../../src/ca/core/head-memory.js";
import { codeOfCall } from "../../errors.js";
import { drlTree } from "./fixtures.js";

describe("the memory of revocation heads", () => {
  const mark = { number: 5, issued: 100 };
  const verdict = (head: HeadMark, since?: number) =>
    codeOfCall(() => new HeadMemory(mark, () => undefined).checkOrder(head, since));

  it("refuses a head with an earlier time, or with the same time and an earlier number", () => {
    expect(verdict(mark)).to.equal("done");
    expect(verdict({ number: 4, issued: 100 })).to.equal("head-rollback");
    expect(verdict({ number: 6, issued: 99 })).to.equal("head-rollback");
  });

  it("accepts a later head whatever its number, also after a recovery, which has no time of a re-key", () => {
    const verdicts = [undefined, 99, 100, 101].map((since) => verdict({ number: 4, issued: 101 }, since));
    expect(verdicts).to.deep.equal(["done", "done", "done", "done"]);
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

  /** Returns a head of a list of four words, and a device's proof under it. */
  function shown(issued: number, listed: readonly number[], index: number) {
    const tree = drlTree(1_024, listed);
    const head = { number: issued, issued, expires: issued + 600, root: tree.root() };
    return { head, proof: { index, ...tree.prove(index >> 8) } };
  }
  function memoryOf(isMessage: boolean, ...seen: ReturnType<typeof shown>[]): HeadMemory {
    const memory = new HeadMemory(undefined, () => undefined);
    for (const { head, proof } of seen) memory.remember(head, Uint8Array.of(1), proof, isMessage);
    return memory;
  }

  it("still knows a word from an earlier proof while its subtree is unchanged", () => {
    const verdictAfter = (listed: number[]) =>
      codeOfCall(() => memoryOf(false, shown(20, [2], 0), shown(30, listed, 800)).checkShown(shown(10, [], 1)));
    expect([verdictAfter([2, 801]), verdictAfter([1, 2, 801])]).to.deep.equal(["done", "head-rollback"]);
  });

  it("refuses the same list under a head that had expired when the newest was issued", () => {
    const verdictAt = (issued: number) =>
      codeOfCall(() => memoryOf(false, shown(issued, [], 0)).checkShown(shown(10, [], 1)));
    expect([verdictAt(609), verdictAt(610)]).to.deep.equal(["done", "head-rollback"]);
  });

  it("accepts a message that arrived before the revocation of its signer", () => {
    const memory = memoryOf(false, shown(20, [1], 0), shown(40, [1], 0));
    const verdictAt = (receivedAt: number) => codeOfCall(() => memory.checkShown({ ...shown(10, [], 1), receivedAt }));
    expect([verdictAt(19), verdictAt(20)]).to.deep.equal(["done", "head-rollback"]);
  });

  it("does not forget a revocation whose listing it has no room for", () => {
    const { head, proof } = shown(30, [1, 801], 800);
    const full = Array.from({ length: MAXIMUM_LISTINGS }, (_, word) =>
      markOfHead(head, { ...proof, index: 256 * (word + 4) }, true),
    ).reduce((all, one) => mergeMarks(all, one), memoryOf(true, shown(20, [1], 0)).mark as HeadMark);
    expect(full.list?.listings.map(({ position }) => position))
      .to.have.length(MAXIMUM_LISTINGS)
      .and.not.include(0);
    const memory = new HeadMemory(full, () => undefined);
    expect(codeOfCall(() => memory.checkShown({ ...shown(10, [], 1), receivedAt: 40 }))).to.equal("head-rollback");
  });
});
