import { expect } from "chai";

import { retry } from "../../../src/base/runtime/retry.js";
import { errorOf } from "../../errors.js";

describe("a retry", () => {
  let calls: number;
  const failing = (times: number) => async () => {
    if (++calls <= times) throw new Error(`attempt ${calls}`);
    return calls;
  };
  beforeEach(() => (calls = 0));

  it("returns the first success, and the last error at its limit", async () => {
    expect(await retry(failing(2), { attempts: 3, delayAfter: () => 0 })).to.equal(3);
    calls = 0;
    expect((await errorOf(retry(failing(9), { attempts: 3, delayAfter: () => 0 }))).message).to.equal("attempt 3");
  });

  it("does not repeat after an error that waiting cannot end", async () => {
    const work = retry(failing(9), { attempts: 3, delayAfter: () => undefined });
    expect((await errorOf(work)).message).to.equal("attempt 1");
  });

  it("ends a delay at its signal", async () => {
    const stop = new AbortController();
    const work = retry(failing(9), { attempts: 3, delayAfter: () => 3_600_000, signal: stop.signal });
    setImmediate(() => stop.abort(new Error("stopped")));
    expect((await errorOf(work)).message).to.equal("stopped");
    expect(calls).to.equal(1);
  });
});
