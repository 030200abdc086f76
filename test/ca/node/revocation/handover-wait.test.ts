import { expect } from "chai";

import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { HandoverWait } from "../../../../src/ca/node/revocation/handover-wait.js";

/** Begins a term at the time 0, whose previous committee never answers. */
function term(headLifetimeSeconds: number, until: number) {
  const clock = new FakeClock(0);
  const wait = new HandoverWait({
    signingStatus: {
      projection: { genesis: { parameters: { phaseSeconds: 120, headSeconds: 600, headLifetimeSeconds } } },
    },
    files: { get: () => ({ modified: until - headLifetimeSeconds, until }) },
    replication: { whenReady: () => new Promise(() => undefined) },
    clock,
    since: 0,
  } as never);
  return { clock, wait };
}

describe("the wait of a CRL for a handover", () => {
  for (const [title, lifetime, until, expected] of [
    ["ends 90 s before the last CRL expires", 1_800, 200, 110],
    ["leaves half of a short CRL's lifetime", 40, 38, 18],
    ["takes a third of the time of a CRL that is about to expire", 130, 9, 3],
    ["gives members 10 s if the last CRL has expired", 1_800, -500, 10],
  ] as const) {
    it(title, async () => {
      const { clock, wait } = term(lifetime, until);
      const ended = wait.forRecords().then(() => [seconds(clock), wait.allows(1)]);
      await clock.advance(200_000);
      expect(await ended).to.deep.equal([expected, false]);
    });
  }

  it("does not grow with the outage budget", async () => {
    const { clock, wait } = term(88_201, 88_000);
    await clock.advance(449_000);
    expect(wait.allows(1 / 4)).to.equal(true);
    await clock.advance(1_000);
    expect(wait.allows(1 / 4)).to.equal(false);
  });

  it("leaves no timer when the term ends", async () => {
    const { wait } = term(1_800, 1_800);
    const ended = wait.forRecords().catch((error: Error) => error.message);
    wait.close();
    expect(await ended).to.equal("the term has ended");
  });
});
