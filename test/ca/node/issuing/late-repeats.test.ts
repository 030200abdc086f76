import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { checkTerms } from "../../../../src/ca/core/issuance-rules.js";
import { assertSignedInTime, judgeAlsoLate, signedRoute } from "../../../../src/ca/node/issuing/late-repeats.js";
import { codeOf, codeOfCall } from "../../../errors.js";
import { NOW, seed } from "../../core/fixtures.js";
import { INDEX, PERIOD, ledgerWith } from "../../core/issuance-fixture.js";

describe("a late repeat of a certificate request", () => {
  const ledger = ledgerWith({}, NOW + 100);

  function judge(notBefore: number, period = PERIOD) {
    const slot = { notBefore, expires: notBefore + 3_600, period, k: 0 };
    return judgeAlsoLate((times) => checkTerms(slot, { maximumLifetime: 3_600, quota: 1 }, times, NOW), ledger);
  }

  /** Returns the verdict of a member that has not signed, if `witnesses` of the three others have. */
  function verdict(witnesses: number, period = PERIOD): Promise<string> {
    const post = async (seat: number, _path: string, body: Uint8Array) =>
      (await signedRoute({ hasSigned: () => seat <= witnesses }).handle({ body } as never, {} as never)).body;
    const members = () => ({ committee: { quorum: { f: 1 } }, peers: { seats: [1, 2, 3], post } }) as never;
    const repeat = { lateness: refused("clock-skew", "the request is late", "Send a new one."), ledger, members };
    return codeOf(
      assertSignedInTime({ hasSigned: () => false }, { index: INDEX, period, k: 0 }, [seed("tbs")], repeat),
    );
  }

  it("counts as late once its start is over a minute ago, or its period has ended", () => {
    expect(judge(NOW - 60).lateness).to.equal(undefined);
    expect(judge(NOW - 61).lateness).to.include({ code: "clock-skew" });
    expect(judge(NOW, PERIOD - 1).lateness).to.include({ code: "wrong-period" });
  });

  it("is refused after half of the certificate's lifetime", () => {
    expect(codeOfCall(() => judge(NOW - 1_800))).to.equal("done");
    expect(codeOfCall(() => judge(NOW - 1_801))).to.equal("clock-skew");
  });

  it("never permits a start or a period in the future", () => {
    expect(judge(NOW + 60).lateness).to.equal(undefined);
    expect(codeOfCall(() => judge(NOW + 61))).to.equal("clock-skew");
    expect(codeOfCall(() => judge(NOW, PERIOD + 1))).to.equal("wrong-period");
  });

  it("is not judged again after a refusal that is not about time", () => {
    const once = ({ isLateRepeat }: typeof ledger): void => {
      if (!isLateRepeat) throw refused("revoked", "the device is revoked", "Replace it.");
    };
    expect(codeOfCall(() => judgeAlsoLate(once, ledger))).to.equal("revoked");
  });

  it("needs more than f members that have signed it in time", async () => {
    expect([await verdict(1), await verdict(2)]).to.deep.equal(["clock-skew", "done"]);
  });

  it("is refused for an ended period, whatever other members have signed", async () => {
    expect(await verdict(3, PERIOD - 1)).to.equal("clock-skew");
  });
});
