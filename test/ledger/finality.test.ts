import { expect } from "chai";

import type { Endpoint } from "../../src/ledger/endpoint.js";
import { type PaceOptions, measurePace } from "../../src/ledger/finality.js";
import type { Clock } from "../../src/base/runtime/clock.js";

/** A chain whose blocks follow a clock that advances when a caller sleeps. */
interface Simulated {
  readonly blockSeconds: number;
  /** Returns the finalised block for a newest block. */
  readonly finalised: (newest: number) => number;
  /** The first block after a pause of ten days. */
  readonly resumed?: number;
}

const BEGIN = 5_000;

function simulated({ blockSeconds, finalised, resumed = Infinity }: Simulated): {
  readonly endpoint: Pick<Endpoint, "send" | "label">;
  readonly clock: Clock;
} {
  let now = BEGIN * blockSeconds * 1000;
  const newest = (): number => Math.floor(now / 1000 / blockSeconds);
  const clock: Clock = {
    now: () => now,
    sleep: async (milliseconds) => {
      now += milliseconds;
    },
  };
  const send = async (method: string, [tag]: readonly unknown[] = []): Promise<unknown> => {
    expect(method).to.equal("eth_getBlockByNumber");
    const tags: Record<string, () => number> = { latest: newest, finalized: () => finalised(newest()) };
    const number = tags[String(tag)]?.() ?? Number(tag);
    const hex = (value: number): string => `0x${Math.floor(value).toString(16)}`;
    return { number: hex(number), timestamp: hex(number * blockSeconds + (number >= resumed ? 864_000 : 0)) };
  };
  return { endpoint: { send, label: "a simulated chain" }, clock };
}

const measured = (chain: Simulated, options: Partial<PaceOptions> = {}): ReturnType<typeof measurePace> => {
  const { endpoint, clock } = simulated(chain);
  return measurePace(endpoint, { finalityBlocks: 0, clock, ...options });
};

describe("measuring a chain's time to finality", () => {
  it("measures the worst-case finality of a chain with checkpoints, whenever it starts", async () => {
    // The checkpoint before the last one is final once the last one has begun.
    const checkpoints = (newest: number): number => 32 * (Math.floor(newest / 32) - 2);
    for (const offset of [0, 1, 13, 31]) {
      let waited = 0;
      const chain = { blockSeconds: 12, finalised: (newest: number) => checkpoints(newest + offset) - offset };
      const pace = await measured(chain, { onWait: () => waited++ });
      expect(pace.blockSeconds).to.equal(12);
      expect(pace.finalitySeconds).to.equal(96 * 12);
      expect(waited).to.equal(1);
    }
  });

  it("measures finality by the lag of the finalised block on a chain that finalises each block", async () => {
    const pace = await measured({ blockSeconds: 1, finalised: (newest) => newest - 90 });
    expect(pace).to.deep.equal({ blockSeconds: 1, finalitySeconds: 91, deepestFinal: 91 });
  });

  it("reports the longest observed time to finality if that time varies", async () => {
    // The newest blocks at which another block becomes final, and that block.
    const moves = [
      [BEGIN + 7, BEGIN + 4],
      [BEGIN + 5, BEGIN],
      [BEGIN + 3, BEGIN - 5],
    ] as const;
    const finalised = (newest: number): number => moves.find(([from]) => newest >= from)?.[1] ?? BEGIN - 10;
    expect((await measured({ blockSeconds: 1, finalised })).finalitySeconds).to.equal(13);
  });

  it("derives the time to finality from the number of confirmations, if one is configured", async () => {
    const never = (): number => 0;
    const pace = await measured({ blockSeconds: 2, finalised: never }, { finalityBlocks: 15 });
    expect(pace).to.deep.equal({ blockSeconds: 2, finalitySeconds: 30, deepestFinal: 15 });
  });

  it("measures finality on a chain with several blocks a second", async () => {
    const chain = { blockSeconds: 0.1, finalised: (newest: number) => newest - 90 };
    expect((await measured(chain, { finalityBlocks: 90 })).finalitySeconds).to.equal(9);
    expect((await measured(chain)).finalitySeconds).to.be.within(9, 10);
    // Hardhat's matchers, which an earlier file may have loaded, refuse fractions in `closeTo`.
    expect((await measured(chain)).blockSeconds).to.be.within(0.089, 0.111);
  });

  it("a recent pause of a fast chain does not count as its pace", async () => {
    const chain = { blockSeconds: 0.1, finalised: (): number => 0, resumed: BEGIN - 50 };
    const pace = await measured(chain, { finalityBlocks: 90 });
    expect(pace.finalitySeconds).to.equal(9);
    expect(pace.blockSeconds).to.be.within(0.089, 0.111);
  });

  it("fails if the chain finalises no block for an hour", async () => {
    const error = await measured({ blockSeconds: 12, finalised: () => 7 }).catch((thrown: unknown) => thrown);
    expect(error).to.include({ name: "LedgerError", code: "behind" });
    expect(String(error)).to.include("has not finalised a block for 3600 s");
  });
});
