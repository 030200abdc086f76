/** The restarts of validators under `up`, and the failures that a start tolerates. */
import { expect } from "chai";

import { systemClock } from "../../src/base/runtime/clock.js";
import { refused } from "../../src/base/statements/errors.js";
import { Absences } from "../../src/local/absences.js";
import type { DaemonProcess } from "../../src/local/daemon-process.js";
import { supervise } from "../../src/local/supervision.js";

const failure = (text: string) => refused("validator-ended", text, "See its log.");

describe("the supervision of a validator", () => {
  it("starts it until it runs, reports a lasting error once, and stops one that starts during the shutdown", async () => {
    const [stop, said] = [new AbortController(), [] as string[]];
    const dying = {
      name: "it",
      ended: Promise.resolve(failure("it died")),
      stop: () => said.push("stopped"),
    } as unknown as DaemonProcess;
    let starts = 0;
    const start = async (): Promise<DaemonProcess> => {
      if (++starts <= 3) throw failure("a file is damaged");
      if (starts === 5) stop.abort();
      return dying;
    };
    await supervise({ process: undefined, start }, (text) => said.push(text), stop.signal, {
      ...systemClock,
      sleep: async () => undefined,
    });
    expect(said).to.deep.equal([
      "a file is damaged; trying again until it starts.",
      "it runs again.",
      "it died; starting it again. See its log.",
      "stopped",
    ]);
  });

  it("tries no refused passphrase again, whether the first start or a later one has failed on it", async () => {
    const own = refused("wrong-passphrase", "the passphrase does not open it", "Give another.");
    const ended = Object.assign(failure("it ended"), { cause: { code: "wrong-passphrase" } });
    const clock = { ...systemClock, sleep: async () => undefined };
    for (const [first, expected] of [
      [own, 0],
      [ended, 0],
      [failure("a file is damaged"), 1],
    ] as const) {
      const [stop, said] = [new AbortController(), [] as string[]];
      let starts = 0;
      const start = async (): Promise<DaemonProcess> => {
        if (++starts > 1) stop.abort();
        throw ended;
      };
      await supervise({ process: undefined, failure: first, start }, (text) => said.push(text), stop.signal, clock);
      expect(starts).to.equal(expected);
      expect(said.join()).to.contain("start `swarmkeep up` again");
    }
  });

  it("lets a mesh start without as many validators as may be faulty, and no more", () => {
    const absences = new Absences(1);
    for (const _ of [1, 2]) absences.tolerate("validator 2", failure("first"));
    expect(() => absences.tolerate("validator 3", failure("second"))).to.throw("second");
  });
});
