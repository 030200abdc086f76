import { expect } from "chai";
import fc from "fast-check";

import { type IssuedRecord, isChainWhole } from "../../../src/ca/core/claims.js";
import { claimEntry, claimOf } from "../../../src/ca/record/entries.js";
import { confirmed } from "../../../src/ca/record/merging.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";

function record(index: number, byte: number): IssuedRecord {
  return { index, period: 7, k: 0, digest: new Uint8Array(32).fill(byte) };
}

/** Pages have no entry twice, which their decoder checks. */
function inheritedSerials(reports: readonly (readonly IssuedRecord[])[], f: number): IssuedRecord[] {
  const pages = reports.map((report) => ({ entries: [...new Set(report.map(claimEntry))] }));
  return confirmed(pages, f).map(claimOf);
}

describe("used serials in a handover", () => {
  it("inherits every serial that a quorum signed, whichever f members fail to report it", () => {
    const committees = fc.constantFrom(4, 7, 10, 16, 32).chain((n) =>
      fc.record({
        n: fc.constant(n),
        signers: fc.shuffledSubarray([...Array(n).keys()], { minLength: quorumOf(n).t, maxLength: n }),
        faulty: fc.shuffledSubarray([...Array(n).keys()], { minLength: quorumOf(n).f, maxLength: quorumOf(n).f }),
      }),
    );
    fc.assert(
      fc.property(committees, ({ n, signers, faulty }) => {
        const { f } = quorumOf(n);
        const honest = [...Array(n).keys()].filter((member) => !faulty.includes(member));
        const reports = honest.map((member) => (signers.includes(member) ? [record(1, 1)] : []));
        expect(inheritedSerials(reports, f)).to.deep.equal([record(1, 1)]);
      }),
    );
  });

  it("inherits no serial that only f dishonest members report", () => {
    const { f } = quorumOf(7);
    const lie = [record(2, 9), record(1, 9)];
    const reports = [lie, lie, ...Array.from({ length: 5 }, () => [record(1, 1)])];
    expect(inheritedSerials(reports, f)).to.deep.equal([record(1, 1)]);
  });

  it("inherits exactly the serials that more than f members report, in any order", () => {
    const one = fc.record({ index: fc.integer({ min: 1, max: 6 }), byte: fc.integer({ min: 1, max: 2 }) });
    const reports = fc.array(fc.array(one, { maxLength: 30 }), { minLength: 1, maxLength: 8 });
    fc.assert(
      fc.property(reports, fc.integer({ min: 0, max: 3 }), (drawn, f) => {
        const names = drawn.map((report) => new Set(report.map(({ index, byte }) => `${index} ${byte}`)));
        const expected = [...new Set(names.flatMap((report) => [...report]))].filter(
          (name) => names.filter((report) => report.has(name)).length > f,
        );
        const given = drawn.map((report) => report.map(({ index, byte }) => record(index, byte)));
        const found = inheritedSerials(given, f).map(({ index, digest }) => `${index} ${digest[0]}`);
        expect(found.toSorted()).to.deep.equal(expected.toSorted());
      }),
    );
  });

  it("treats inherited serials as complete only if more than 2f reports cover all earlier terms", () => {
    const names = new Set(["1/2/2", "1/3/3"]);
    const report = (known: string | null) => ({ known });
    const whole = ["1/2/2", "1/3/3", "1/2/2"].map(report);
    expect(isChainWhole(whole, names, 1)).to.equal(true);
    expect(isChainWhole([...whole.slice(1), report("1/1/1"), report(null)], names, 1)).to.equal(false);
  });
});
