import { expect } from "chai";

import { FakeClock } from "../../src/base/runtime/clock.js";
import { chainClock } from "../../src/local/chain-time.js";

const DAY = 86_400_000;

describe("the time of a local chain", () => {
  function started() {
    const [clock, said] = [new FakeClock(), [] as string[]];
    let slept = 0;
    const chain = chainClock(
      (text) => void said.push(text),
      clock,
      () => (clock.steady() + slept) / 1000,
    );
    const daysBehind = (): number => (clock.now() - chain.now()) / DAY;
    const jump = (days: number): number => (clock.set(clock.now() + days * DAY), daysBehind());
    const sleep = (days: number): number => ((slept += days * DAY), jump(days));
    return { said, jump, sleep, run: (seconds: number) => clock.advance(1000 * seconds).then(daysBehind) };
  }

  it("keeps its pace through a large jump, and says so once", async () => {
    const { said, jump, run } = started();
    expect([jump(365), await run(86_400), jump(-365)]).to.deep.equal([365, 365, 0]);
    expect(said).to.have.lengthOf(2);
    expect(said[0]).to.contain("Correct the clock");
  });

  it("follows a small jump only if it lasts", async () => {
    const { jump, run } = started();
    expect([jump(2), await run(10), jump(-2), jump(2), await run(10), await run(5)]).to.deep.equal([2, 2, 0, 2, 2, 0]);
  });

  it("follows a sleep of any length, and the correction of a clock that was behind", () => {
    const { said, jump, sleep } = started();
    expect([sleep(60), jump(-365), jump(365), said]).to.deep.equal([0, 0, 0, []]);
  });
});
