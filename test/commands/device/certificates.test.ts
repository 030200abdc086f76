import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { onceRegistered, onceReleased } from "../../../src/commands/device/certificates.js";

describe("`device enroll` right after `fleet register`", () => {
  /** Enrols at validators that refuse with `code` for some seconds. Returns the outcome, and when it came. */
  async function enrol(code: string, refusingSeconds: number) {
    const clock = new FakeClock(0);
    const attempt = async () => {
      if (clock.now() >= 1000 * refusingSeconds) return "certified";
      throw new SwarmkeepError("refused", { kind: "refused", code, advice: "" });
    };
    const ended = onceRegistered(attempt, new AbortController().signal, clock)
      .catch((error: SwarmkeepError) => error.code)
      .then((outcome) => [outcome, clock.now() / 1000]);
    await new Promise(setImmediate);
    await clock.advance(60_000);
    return ended;
  }

  it("waits until the validators have read the registration as final", async () => {
    expect(await enrol("unknown-device", 3)).to.deep.equal(["certified", 3]);
  });

  it("reports after 30 s that the validators do not know the device", async () => {
    expect(await enrol("unknown-device", Infinity)).to.deep.equal(["unknown-device", 30]);
  });

  it("reports any other refusal at once", async () => {
    expect(await enrol("revoked", 3)).to.deep.equal(["revoked", 0]);
  });
});

describe("the first enrolment of `device run`", () => {
  /** Enrols at validators that refuse with these codes in turn. Returns the outcome, its time, and the number of reports. */
  async function enrol(...codes: string[]) {
    const clock = new FakeClock(0);
    const reported: unknown[] = [];
    const attempt = async () => {
      const code = codes.shift();
      if (code === undefined) return "certified";
      throw new SwarmkeepError("refused", { kind: "refused", code, advice: "" });
    };
    const ended = onceReleased(attempt, (error) => reported.push(error), new AbortController().signal, clock)
      .catch((error: SwarmkeepError) => error.code)
      .then((outcome) => [outcome, clock.now() / 1000, reported.length]);
    await new Promise(setImmediate);
    await clock.advance(600_000);
    return ended;
  }

  it("repeats a held device's enrolment every minute until the release", async () => {
    expect(await enrol("on-hold", "on-hold")).to.deep.equal(["certified", 120, 2]);
  });

  it("stops waiting for the release at any other refusal", async () => {
    expect(await enrol("on-hold", "revoked")).to.deep.equal(["revoked", 60, 1]);
  });
});
