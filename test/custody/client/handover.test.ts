/** Requests to the swarm while another committee takes office. */
import { expect } from "chai";

import { throughHandover } from "../../../src/custody/client/directory-client.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";

describe("requests of custody during a handover", () => {
  const failing = async (codes: readonly string[]) => {
    let [now, attempts] = [0, 0];
    const clock = { ...systemClock, now: () => now, sleep: async (milliseconds: number) => void (now += milliseconds) };
    const work = async (): Promise<string> => {
      const code = codes[Math.min(attempts++, codes.length - 1)];
      if (code === undefined || code === "") return "signed";
      throw new SwarmkeepError(code, { kind: "refused", code, advice: "" });
    };
    const result = await throughHandover(work, clock).catch((error: SwarmkeepError) => error.code);
    return { result, attempts };
  };

  it("retries a request during a handover until the next committee answers", async () => {
    expect(await failing(["not-in-office", "too-few-parts", "overloaded", ""])).to.deep.equal({
      result: "signed",
      attempts: 4,
    });
  });

  it("does not retry a refusal that is unrelated to a handover", async () => {
    expect(await failing(["directory-record"])).to.deep.equal({ result: "directory-record", attempts: 1 });
  });

  it("stops waiting for a handover after 16 attempts", async () => {
    expect(await failing(["not-in-office"])).to.deep.equal({ result: "not-in-office", attempts: 16 });
  });
});
