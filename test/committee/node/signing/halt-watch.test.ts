import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import type { Logger } from "../../../../src/base/runtime/log.js";
import { HaltWatch } from "../../../../src/committee/node/signing/halt-watch.js";

describe("a committee that cannot sign", () => {
  it("reports a lost quorum once, naming the missing members, until it is back", async () => {
    const clock = new FakeClock();
    const lines: { readonly level: string; readonly fields: unknown }[] = [];
    const log = {
      error: (fields: unknown) => lines.push({ level: "error", fields }),
      warn: (fields: unknown) => lines.push({ level: "warn", fields }),
    } as unknown as Logger;
    const watch = new HaltWatch({
      members: new Map([
        [1, "0xaa"],
        [2, "0xbb"],
        [4, "0xdd"],
      ]),
      needed: 2,
      endpointOf: (account) => (account === "0xdd" ? undefined : `${account}.example:7443`),
      clock,
      log,
    });
    const { signal } = new AbortController();
    let finish: () => void = () => undefined;
    const asked = watch.over(() => new Promise<void>((resolve) => (finish = resolve)), signal);
    watch.answered(1);
    await clock.advance(59_000);
    expect(lines).to.deep.equal([]);
    await clock.advance(600_000);
    const missing = [
      { seat: 2, account: "0xbb", endpoint: "0xbb.example:7443" },
      { seat: 4, account: "0xdd", endpoint: "not registered" },
    ];
    expect(lines).to.deep.equal([{ level: "error", fields: { missing } }]);
    expect(watch.warning).to.include(
      "2 other members, but only 1 respond; missing: seat 2 (0xbb.example:7443), seat 4",
    );
    finish();
    await asked;
    expect(watch.warning).to.equal(undefined);
    expect(lines.map(({ level }) => level)).to.deep.equal(["error", "warn"]);
    await watch.over(async () => undefined, signal);
    await clock.advance(600_000);
    expect(lines).to.have.length(2);
  });
});
