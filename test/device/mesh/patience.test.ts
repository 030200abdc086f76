import { expect } from "chai";

import { Patience } from "../../../src/device/mesh/patience.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import { NOT_CERTIFIED } from "../../../src/ca/client/member-servers.js";
import { GatherError } from "../../../src/committee/core/gather.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";

/** A round without valid responses, in which members returned these codes. */
function failed(...codes: readonly string[]): GatherError<number> {
  const failures = codes.map((code, member) => {
    const error = new RemoteError("m", { status: 502, kind: "network", code, advice: "a" });
    return { member, error };
  });
  return new GatherError(0, 3, failures);
}

describe("retries of a device", () => {
  const half = (): number => 0.5;

  it("doubles the delay between retries, up to the given number of attempts", () => {
    const patience = new Patience(4, half);
    const waits = [1, 2, 3].map(() => patience.after(failed("overloaded", "overloaded")));
    expect(waits).to.deep.equal([750, 1_500, 3_000]);
    expect(() => patience.after(failed("overloaded")))
      .to.throw("0 of the 3 required members")
      .with.property("code", "too-few-validators");
  });

  it("retries every second during a handover without using up attempts", () => {
    const patience = new Patience(2, half);
    const waits = Array.from({ length: 20 }, (_, i) =>
      patience.after(failed(i % 2 === 0 ? "counters-pending" : "not-in-office", "overloaded")),
    );
    expect(new Set(waits)).to.deep.equal(new Set([1_000]));
    expect(patience.after(failed("overloaded"))).to.equal(750);
  });

  it("retries every second while a quorum of members is only waiting for its certificates", () => {
    const judged = (count: number): GatherError<number> => {
      const refusal = new SwarmkeepError("m", { kind: "refused", code: NOT_CERTIFIED, advice: "a" });
      const failures = Array.from({ length: count }, (_, member) => ({ member, error: refusal }));
      return new GatherError(0, 3, failures);
    };
    const patience = new Patience(2, half);
    const waits = Array.from({ length: 20 }, () => patience.after(judged(3)));
    expect(new Set(waits)).to.deep.equal(new Set([1_000]));
    expect(patience.after(judged(2))).to.equal(750);
  });

  it("waits for a handover for at most sixty retries", () => {
    const patience = new Patience(1, half);
    for (let round = 0; round < 60; round++) patience.after(failed("counters-pending"));
    expect(() => patience.after(failed("counters-pending")))
      .to.throw()
      .with.property("code", "too-few-validators");
  });
});
