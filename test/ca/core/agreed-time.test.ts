import { expect } from "chai";
import * as fc from "fast-check";

import { quorumOf } from "../../../src/base/statements/quorum.js";
import { TIME_TOLERANCE, agreedTime } from "../../../src/ca/core/agreed-time.js";

describe("the time that members agree on", () => {
  const TRUE_TIME = 1_800_000_000_000;
  const near = (most: number) => fc.integer({ min: TRUE_TIME - most, max: TRUE_TIME + most });
  const lie = fc.oneof(near(60_000), fc.constantFrom(0, 2 * TRUE_TIME));
  /** Answers of a committee of any size: from as many liars as `limit` allows, and from honest members. */
  const answers = (limit: "f" | "t - 1", honestError: number) =>
    fc.integer({ min: 4, max: 32 }).chain((n) => {
      const { f, t } = quorumOf(n);
      const liars = limit === "f" ? f : t - 1;
      const common = lie.map((time) => Array<number>(liars).fill(time));
      const lies = fc.oneof(common, fc.array(lie, { maxLength: liars }));
      const honest = fc.array(near(honestError), { minLength: limit === "f" ? n - f : 0, maxLength: n - liars });
      return fc.tuple(lies, honest).map((both) => ({ n, times: both.flat() }));
    });

  it("is a correct clock's own or none, whatever t - 1 members answer and however the others are delayed", async () => {
    const holds = fc.property(answers("t - 1", 19_500), ({ n, times }) => {
      expect(agreedTime(TRUE_TIME, times, n)).to.be.oneOf([TRUE_TIME, undefined]);
    });
    await fc.assert(holds, { numRuns: 1_000 });
  });

  it("is within the tolerance of an honest answer or none, whatever t - 1 members answer", async () => {
    const holds = fc.property(answers("t - 1", 1_000), ({ n, times }) => {
      expect(agreedTime(0, times, n) ?? TRUE_TIME).to.be.closeTo(TRUE_TIME, TIME_TOLERANCE + 1_000);
    });
    await fc.assert(holds, { numRuns: 1_000 });
  });

  it("lies between honest answers, whatever f members answer", async () => {
    const holds = fc.property(answers("f", 10_000), ({ n, times }) => {
      expect(agreedTime(0, times, n)).to.be.closeTo(TRUE_TIME, 10_000);
    });
    await fc.assert(holds, { numRuns: 1_000 });
  });

  it("allows 20 s between answers, and between an answer and the clock", () => {
    expect(agreedTime(0, [50_000, 60_000, 70_000], 4)).to.equal(60_000);
    expect(agreedTime(0, [50_000, 60_000, 70_001], 4)).to.equal(undefined);
    expect(agreedTime(30_000, [50_000, 60_000, 70_000], 4)).to.equal(30_000);
    expect(agreedTime(29_999, [50_000, 60_000, 70_000], 4)).to.equal(60_000);
    expect(agreedTime(0, [50_000, 50_000], 4)).to.equal(undefined);
  });
});
