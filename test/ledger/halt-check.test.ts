import { expect } from "chai";

import { HaltCheck } from "../../src/ledger/halt-check.js";

describe("the check for a halted chain", () => {
  it("accepts blocks that become final every 384 s, with few requests, and detects their end", () => {
    let [now, requests] = [1_200, 0];
    const check = new HaltCheck(() => 1_000 * now);
    for (; now < 2_500; now += 2) {
      const newest = Math.floor(Math.min(now, 2_400) / 12);
      const number = newest - (newest % 32);
      check.noteFinal({ number, timestamp: 12 * number });
      if (check.isQuiet) check.noteNewest(newest);
      if (now > 2_400) continue;
      if (check.isQuiet) requests++;
      expect(check.isHalted).to.equal(false);
    }
    expect(requests, "requests that found no new block").to.be.below(30);
    expect(check.isHalted).to.equal(true);
  });

  it("needs no more than 20 s on a consortium's ledger that was idle", () => {
    let now = 0;
    const check = new HaltCheck(
      () => 1_000 * now,
      () => true,
    );
    for (let number = 1; number <= 20; number++) {
      now += 8;
      expect(check.isHalted).to.equal(false);
      check.noteFinal({ number, timestamp: now });
    }
    now += 21;
    expect(check.isHalted).to.equal(true);
  });
});
