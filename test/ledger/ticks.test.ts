import { expect } from "chai";
import * as fc from "fast-check";

import { TickClock, headTimes, isScheduled, lastKnownTick, tickTime, type TimedBlock } from "../../src/ledger/ticks.js";

const PARAMETERS = { start: 1_000, tickSeconds: 30, headSeconds: 600, headLifetimeSeconds: 1800 };

/** A chain with the given gaps between its blocks. Block 0 is the genesis block, at `start`. */
function chainOf(gaps: readonly number[]): TimedBlock[] {
  let timestamp = PARAMETERS.start;
  return [
    { number: 0, timestamp },
    ...gaps.map((gap, index) => ({ number: index + 1, timestamp: (timestamp += gap) })),
  ];
}

function clockOf(chain: readonly TimedBlock[], reads: number[] = []): TickClock {
  return new TickClock(PARAMETERS, 0, async (number) => {
    reads.push(number);
    const block = chain[number];
    if (block === undefined) throw new Error(`no block ${number}`);
    return block;
  });
}

const gaps = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 200 });

describe("ticks", () => {
  it("finds a tick's reference block, the last one not after its time, in any order of requests", async () => {
    await fc.assert(
      fc.property(gaps, fc.iterator(fc.nat()), async (gaps, order) => {
        const chain = chainOf(gaps);
        const finalised = chain[chain.length - 1] as TimedBlock;
        const clock = clockOf(chain);
        const last = lastKnownTick(PARAMETERS, finalised);
        if (last < 0) return;
        for (let round = 0; round < 8; round++) {
          const k = (order.next().value ?? 0) % (last + 1);
          const time = tickTime(PARAMETERS, k);
          const expected = chain.filter((block) => block.timestamp <= time).length - 1;
          expect(await clock.referenceBlock(k, finalised)).to.equal(expected);
        }
      }),
    );
  });

  it("keeps a tick's reference block as the chain grows", async () => {
    await fc.assert(
      fc.property(gaps, fc.nat(), async (gaps, cut) => {
        const chain = chainOf(gaps);
        const early = chain[1 + (cut % gaps.length)] as TimedBlock;
        const late = chain[chain.length - 1] as TimedBlock;
        const k = lastKnownTick(PARAMETERS, early);
        if (k < 0) return;
        expect(await clockOf(chain).referenceBlock(k, early)).to.equal(await clockOf(chain).referenceBlock(k, late));
      }),
    );
  });

  it("refuses to name a tick's reference block until a later block is final", async () => {
    const chain = chainOf([30, 1]);
    const clock = clockOf(chain);
    const refused = await clock.referenceBlock(1, chain[1] as TimedBlock).catch((error: unknown) => error);
    expect(refused).to.be.instanceOf(RangeError);
    expect(await clock.referenceBlock(1, chain[2] as TimedBlock)).to.equal(1);
    expect(lastKnownTick(PARAMETERS, chain[1] as TimedBlock)).to.equal(0);
    expect(lastKnownTick(PARAMETERS, chain[2] as TimedBlock)).to.equal(1);
  });

  it("caches a tick's reference block", async () => {
    const chain = chainOf(Array.from({ length: 1000 }, () => 12));
    const reads: number[] = [];
    const clock = clockOf(chain, reads);
    const finalised = chain[1000] as TimedBlock;
    await clock.referenceBlock(200, finalised);
    expect(reads.length).to.be.at.most(15);
    const before = reads.length;
    await clock.referenceBlock(200, finalised);
    expect(reads.length).to.equal(before);
  });

  it("searches at most twice as far back as the block that it finds, since nodes prune old ones", async () => {
    const chain = chainOf(Array.from({ length: 20_000 }, () => 2));
    const reads: number[] = [];
    expect(await clockOf(chain, reads).referenceBlock(1_200, chain[20_000] as TimedBlock)).to.equal(18_000);
    expect(Math.min(...reads)).to.be.at.least(16_000);
  });

  it("reads only the last blocks for a recent tick", async () => {
    const chain = chainOf(Array.from({ length: 1000 }, () => 12));
    const reads: number[] = [];
    expect(await clockOf(chain, reads).referenceBlock(399, chain[1000] as TimedBlock)).to.equal(997);
    expect(Math.min(...reads)).to.equal(968);
  });

  it("finds the newest revocation head that is due by schedule or because the list changed", async () => {
    await fc.assert(
      fc.property(gaps, fc.array(fc.nat(200), { maxLength: 5 }), fc.nat(30), async (gaps, changes, after) => {
        const chain = chainOf(gaps);
        const finalised = chain[chain.length - 1] as TimedBlock;
        const changed = (from: number, to: number): boolean => changes.some((block) => block > from && block <= to);
        const reference = (k: number): number =>
          chain.filter((block) => block.timestamp <= tickTime(PARAMETERS, k)).length - 1;
        const due = [];
        for (let k = after + 1; tickTime(PARAMETERS, k) < finalised.timestamp; k++) {
          if (k % 20 === 0 || changed(reference(k - 1), reference(k))) due.push(k);
        }
        const found = await clockOf(chain).newestDueHead(after, finalised, changed);
        expect(found?.number).to.equal(due[due.length - 1]);
        if (found !== undefined) {
          expect(found.blockNumber).to.equal(reference(found.number));
          expect(found.scheduled).to.equal(found.number % 20 === 0);
        }
      }),
    );
  });

  it("derives a revocation head's validity and schedule from its tick", () => {
    expect(headTimes(PARAMETERS, 20)).to.deep.equal({ issued: 1600, expires: 3400 });
    expect([0, 19, 20, 40].map((k) => isScheduled(PARAMETERS, k))).to.deep.equal([false, false, true, true]);
  });
});
