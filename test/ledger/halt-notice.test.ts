import { expect } from "chai";

import { observeDelays } from "../../src/base/runtime/activity.js";
import { FakeClock } from "../../src/base/runtime/clock.js";
import { noticingHalt } from "../../src/ledger/halt-notice.js";

describe("a command whose transaction waits", () => {
  afterEach(() => observeDelays(undefined));

  /** Returns the warnings within a wait, on a chain that makes no block from the second `haltsAt` on. */
  async function warningsIn(
    seconds: number,
    blockSeconds: number,
    haltsAt: number,
    rootOf = (number: number) => `0x${number}`,
  ): Promise<string[]> {
    const [clock, warnings] = [new FakeClock(0), [] as string[]];
    observeDelays(({ code, message }) => warnings.push(`${code}: ${message}`));
    const send = async (_: string, [tag]: readonly unknown[] = []): Promise<unknown> => {
      const newest = 100 + Math.floor(Math.min(haltsAt, clock.now() / 1_000) / blockSeconds);
      const number = tag === "latest" ? newest : Number(tag);
      return { number, timestamp: number * blockSeconds, parentBeaconBlockRoot: rootOf(number) };
    };
    const waiting = noticingHalt({ send, label: "a node" }, "revoke", clock.sleep(1_000 * seconds), clock);
    await clock.advance(600_000);
    await waiting;
    return warnings;
  }

  it("warns once that the chain has halted", async () => {
    const expected =
      "ledger-halted: the transaction to revoke waits: the ledger has produced no block for 25 s, since block 100";
    expect(await warningsIn(300, 2, 0)).to.deep.equal([expected]);
    expect(await warningsIn(300, 2, 100)).to.have.length(1);
  });

  it("warns as soon on a consortium's ledger that was idle, and only if that has halted", async () => {
    const roster = (): string => `0x${"ab".repeat(32)}`;
    expect((await warningsIn(35, 8, 0, roster)).join()).to.contain("no block for 25 s");
    expect(await warningsIn(300, 8, Infinity, roster)).to.deep.equal([]);
    expect(await warningsIn(35, 8, 0, () => "0x00"), "a development chain").to.deep.equal([]);
  });

  it("a consortium's ledger is recognised although its newest block has changed the roster", async () => {
    const roster = (number: number): string => `0x${(number < 100 ? "ab" : "cd").repeat(32)}`;
    expect((await warningsIn(35, 8, 0, roster)).join()).to.contain("no block for 25 s");
    expect(await warningsIn(35, 8, 0), "a chain whose root changes with each block").to.deep.equal([]);
  });

  it("stays silent while blocks come, for a few missed slots, and after the wait", async () => {
    expect(await warningsIn(300, 12, Infinity)).to.deep.equal([]);
    expect(await warningsIn(60, 12, 0)).to.deep.equal([]);
    expect(await warningsIn(10, 2, 0)).to.deep.equal([]);
  });
});
