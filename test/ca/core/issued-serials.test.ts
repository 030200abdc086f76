import { expect } from "chai";
import * as fc from "fast-check";

import { type IssuedRecord, isChainWhole } from "../../../src/ca/core/claims.js";
import { claimEntry, claimOf } from "../../../src/ca/record/entries.js";
import { confirmedClaims } from "../../../src/ca/record/merging.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";

function record(index: number, byte: number): IssuedRecord {
  return { index, period: 7, k: 0, digest: new Uint8Array(32).fill(byte) };
}

/** Pages are ascending and have no entry twice, which their decoder checks. */
function inheritedSerials(
  reports: readonly (readonly IssuedRecord[])[],
  f: number,
  n = reports.length,
): IssuedRecord[] {
  const pages = reports.map((report) => ({ entries: [...new Set(report.map(claimEntry))].sort() }));
  return confirmedClaims(pages, { n, f }).map(claimOf);
}

describe("used serials in a handover", () => {
  it("inherits every serial that a quorum signed, whichever f members fail to report it", async () => {
    const committees = fc.constantFrom(4, 7, 10, 16, 32).chain((n) =>
      fc.record({
        n: fc.constant(n),
        signers: fc.shuffledSubarray([...Array(n).keys()], { minLength: quorumOf(n).t, maxLength: n }),
        faulty: fc.shuffledSubarray([...Array(n).keys()], { minLength: quorumOf(n).f, maxLength: quorumOf(n).f }),
      }),
    );
    await fc.assert(
      fc.property(committees, ({ n, signers, faulty }) => {
        const { f } = quorumOf(n);
        const honest = [...Array(n).keys()].filter((member) => !faulty.includes(member));
        const reports = honest.map((member) => (signers.includes(member) ? [record(1, 1)] : []));
        expect(inheritedSerials(reports, f, n)).to.deep.equal([record(1, 1)]);
      }),
    );
  });

  it("inherits no serial that only f dishonest members report", () => {
    const { f } = quorumOf(7);
    const lie = [record(2, 9), record(1, 9)];
    const reports = [lie, lie, ...Array.from({ length: 5 }, () => [record(1, 1)])];
    expect(inheritedSerials(reports, f)).to.deep.equal([record(1, 1)]);
  });

  it("inherits exactly the serials that more than f members report, in any order", async () => {
    const one = fc.record({ index: fc.integer({ min: 1, max: 6 }), byte: fc.integer({ min: 1, max: 2 }) });
    const reports = fc.array(fc.array(one, { maxLength: 30 }), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(reports, fc.integer({ min: 0, max: 3 }), (drawn, f) => {
        const names = drawn.map((report) => new Set(report.map(({ index }) => `${index}`)));
        const expected = [...new Set(names.flatMap((report) => [...report]))].filter(
          (name) => names.filter((report) => report.has(name)).length > f,
        );
        const given = drawn.map((report) => report.map(({ index, byte }) => record(index, byte)));
        const found = inheritedSerials(given, f).map(({ index }) => `${index}`);
        expect(found.toSorted()).to.deep.equal(expected.toSorted());
      }),
    );
  });

  it("keeps the signed digest beside f other ones, so that the device can repeat its request", () => {
    const reports = [2, 3, 1, 1, 1, 1, 1].map((byte) => [record(1, byte)]);
    expect(inheritedSerials(reports, 2)).to.deep.equal([record(1, 1)]);
  });

  it("lets no later committee sign a device's rival request for a serial, whatever f members of each report", async () => {
    const { n, t, f } = quorumOf(7);
    const [SIGNED, RIVAL] = [2, 1];
    const honest = Array.from({ length: n - f }, (_, i) => i);
    // Each new member stays from the previous committee, or hears some of its honest members and any lies.
    const hearing = fc.record({
      stays: fc.boolean(),
      heard: fc.shuffledSubarray(honest, { minLength: n - f - 1 }),
      lies: fc.array(fc.constantFrom(RIVAL, RIVAL, SIGNED, 0), { minLength: f, maxLength: f }),
    });
    const handovers = fc.array(fc.array(hearing, { minLength: n - f, maxLength: n - f }), {
      minLength: 1,
      maxLength: 3,
    });
    await fc.assert(
      fc.property(handovers, (all) => {
        let held: (number | undefined)[] = honest.map((i) => (i < t - f ? SIGNED : RIVAL));
        for (const members of all) {
          const previous = held.map((byte) => (byte === undefined ? [] : [record(1, byte)]));
          held = members.map(({ stays, heard, lies }, i) => {
            const reports = [...heard.map((member) => previous[member] ?? []), ...lies.map((lie) => [record(1, lie)])];
            return stays ? held[i] : inheritedSerials(reports, f, n)[0]?.digest[0];
          });
          const willing = held.filter((byte) => byte === RIVAL || byte === undefined).length;
          expect(willing + f).to.be.below(t);
        }
      }),
      { numRuns: 1_000 },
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
