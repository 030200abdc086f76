import { expect } from "chai";

import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import type { Logger } from "../../../../src/base/runtime/log.js";
import { PhaseWatch } from "../../../../src/committee/node/office/phase-watch.js";

describe("a member in a key ceremony", () => {
  it("logs the time left in a ceremony phase once, more urgently as slashing gets closer", () => {
    const clock = new FakeClock();
    const lines: (readonly [level: string, left: unknown, message: string])[] = [];
    const at =
      (level: string) =>
      ({ secondsLeft }: { readonly secondsLeft: unknown }, message: string): void =>
        void lines.push([level, secondsLeft, message]);
    const log = { info: at("info"), warn: at("warn"), error: at("error") } as unknown as Logger;
    const watch = new PhaseWatch(clock, log);
    const act = (left: number): void => {
      const phase = { deadline: seconds(clock) + left, phaseSeconds: 600 };
      watch.acts("deal", phase);
      watch.acts("deal", phase);
      // These steps are not duties of a member.
      watch.acts("advance", phase);
      watch.acts("complain", phase);
    };
    for (const left of [150, 149, -1]) act(left);
    expect(lines).to.deep.equal([
      ["info", 150, "acting in the key ceremony"],
      [
        "warn",
        149,
        "this validator acts late in the key ceremony: 149 of 600 s are left, after which it can be slashed",
      ],
      ["error", -1, "this validator is too late in the key ceremony, by 1 s: it can be slashed"],
    ]);
  });
});
