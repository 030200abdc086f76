import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { backoff, retry } from "../../../src/base/runtime/retry.js";
import { errorOf } from "../../errors.js";

describe("a retry", () => {
  let calls: number;
  const failing = (times: number) => async () => {
    if (++calls <= times) throw new Error(`attempt ${calls}`);
    return calls;
  };
  beforeEach(() => (calls = 0));

  it("retries until the first success or the limit of attempts", async () => {
    expect(await retry(failing(2), { attempts: 3, delayAfter: () => 0 })).to.equal(3);
    calls = 0;
    expect((await errorOf(retry(failing(9), { attempts: 3, delayAfter: () => 0 }))).message).to.equal("attempt 3");
  });

  it("does not retry after a permanent error", async () => {
    const work = retry(failing(9), { attempts: 3, delayAfter: () => undefined });
    expect((await errorOf(work)).message).to.equal("attempt 1");
  });

  it("stops waiting for the next attempt when aborted", async () => {
    const stop = new AbortController();
    const work = retry(failing(9), { attempts: 3, delayAfter: () => 3_600_000, signal: stop.signal });
    setImmediate(() => stop.abort(new Error("stopped")));
    expect((await errorOf(work)).message).to.equal("stopped");
    expect(calls).to.equal(1);
  });

  it("throws the last error instead of the abort reason if keepsErrorOnAbort is set", async () => {
    const options = { signal: AbortSignal.abort(new Error("stopped")), delayAfter: () => 0 };
    expect((await errorOf(retry(failing(9), options))).message).to.equal("stopped");
    expect((await errorOf(retry(failing(9), { ...options, keepsErrorOnAbort: true }))).message).to.equal("attempt 2");
  });

  it("stops retrying at the first failure after the time limit", async () => {
    const clock = new FakeClock();
    const work = errorOf(retry(failing(9), { milliseconds: 25, clock, delayAfter: (_, failed) => 10 * failed }));
    await new Promise((resolve) => setImmediate(resolve));
    await clock.advance(1_000);
    // At 0, 10 and 30 ms.
    expect((await work).message).to.equal("attempt 3");
  });

  it("backs off exponentially with jitter, up to a limit", () => {
    const range = { firstMilliseconds: 100, longestMilliseconds: 500 };
    expect([0, 1, 2, 3, 5_000].map((earlier) => backoff(earlier, range, 0))).to.deep.equal([50, 100, 200, 250, 250]);
    expect(backoff(1, range, 0.5)).to.equal(150);
  });
});
