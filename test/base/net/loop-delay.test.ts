/** The server's measure of its load. */
import { setImmediate, setTimeout } from "node:timers/promises";

import { expect } from "chai";

import { LoopDelay } from "../../../src/base/net/loop-delay.js";

describe("the measured delay of the event loop", () => {
  it("follows the load of requests, and is reset after a second without them", async () => {
    const delay = new LoopDelay();
    expect(delay.atRequest()).to.equal(0);
    while (delay.atRequest() < 200) {
      for (const end = performance.now() + 300; performance.now() < end;);
      await setImmediate();
    }
    // The second begins when the last request has been measured. A timer counts from the loop's cached, earlier time.
    await setImmediate();
    for (const end = performance.now() + 1_000; performance.now() <= end;) await setTimeout(100);
    expect(delay.atRequest()).to.equal(0);
  });
});
