/** The queue of certificates, with a fake clock. Devices from 1,000,000 on are of a second fleet. */
import { mock } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import type { HttpError } from "../../../../src/base/net/error-body.js";
import { RetrySpread } from "../../../../src/base/net/retry-spread.js";
import { overloaded } from "../../../../src/base/net/server-errors.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { IssuanceQueue, type QueuedRequest } from "../../../../src/ca/node/issuing/queue.js";

const OTHER = 1_000_000;

describe("the queue of certificates", () => {
  let clock: FakeClock;
  let queue: IssuanceQueue;
  let served: number[];
  let [working, most] = [0, 0];

  beforeEach(() => {
    mock.timers.enable({ apis: ["setTimeout"] });
    clock = new FakeClock(0);
    [served, working, most] = [[], 0, 0];
    let draws = 0;
    const random = (): number => (++draws * 0.618_034) % 1;
    queue = new IssuanceQueue({ fleetOf: (index) => (index < OTHER ? 1n : 2n), now: () => clock.now(), random });
  });
  afterEach(() => mock.timers.reset());

  /** Returns 0 once the request is served, or its Retry-After. */
  const ask = (request: QueuedRequest, milliseconds = 200): Promise<number> =>
    queue
      .run(request, async () => {
        most = Math.max(most, ++working);
        await clock.sleep(milliseconds);
        working--;
        served.push(request.index);
        return 0;
      })
      .catch((error: HttpError) => {
        expect(error).to.include({ status: 503, code: "overloaded" });
        return error.retryAfter as number;
      });
  const crowd = (count: number, more: Partial<QueuedRequest> = {}): Promise<number>[] =>
    Array.from({ length: count }, (_, index) => ask({ index, ...more }));
  async function pass(seconds: number): Promise<void> {
    await nextTurn();
    await clock.advance(1000 * seconds);
  }

  it("works on 8 requests at a time, keeps 120, and calls the others back at the rate of service", async () => {
    const answers = crowd(1_120);
    await pass(10);
    const waits = (await Promise.all(answers)).filter((seconds) => seconds > 0);
    expect([most, served.length]).to.deep.equal([8, 120]);
    expect(waits).to.deep.equal(Array.from({ length: 1_000 }, (_, i) => 2 + Math.floor(i / 100)));
  });

  it("reports the mean duration of certificates until ten seconds after the last one", async () => {
    const seen = [queue.recentDuration];
    void ask({ index: 1 }, 900);
    for (const seconds of [1, 9, 1]) {
      await pass(seconds);
      seen.push(queue.recentDuration);
    }
    expect(seen).to.deep.equal([0, 150, 150, 0]);
  });

  for (const milliseconds of [100, 800]) {
    it(`serves a crowd that follows Retry-After at more than 0.9 of the peak: ${milliseconds} ms each`, async () => {
      const count = 1_000;
      let [refusals, end] = [0, 0];
      const clients = Array.from({ length: count }, async (_, index) => {
        for (let wait; (wait = await ask({ index }, milliseconds)) > 0; refusals++) await clock.sleep(1000 * wait);
        end = clock.now();
      });
      await pass(600);
      await Promise.all(clients);
      expect(new Set(served).size).to.equal(count);
      expect((count * milliseconds) / 8 / end).to.be.above(0.9);
      expect(refusals).to.be.below(4 * count);
    });
  }

  it("serves another fleet in the next turn, at the cost of the fleet that fills it", async () => {
    const answers = crowd(1_000);
    await nextTurn();
    const others = Array.from({ length: 20 }, (_, i) => ask({ index: OTHER + i }));
    await pass(10);
    expect(new Set(await Promise.all(others))).to.deep.equal(new Set([0]));
    expect(served.slice(0, 48).filter((index) => index >= OTHER)).to.have.length(20);
    await Promise.all(answers);
    const [first] = (await Promise.all(crowd(130, { index: OTHER }).slice(120))).filter((seconds) => seconds > 0);
    expect(first, "its Retry-After is not that of the crowd").to.equal(2);
  });

  it("serves another fleet while the requests of one hang, and these when they have ended", async () => {
    const hanging = Array.from({ length: 120 }, (_, index) => ask({ index }, 60_000));
    await nextTurn();
    hanging.push(...Array.from({ length: 8 }, (_, i) => ask({ index: 120 + i }, 60_000)));
    mock.timers.tick(2_000);
    await nextTurn();
    expect(working, "the fleet gets no further place").to.equal(8);
    const others = Array.from({ length: 20 }, (_, i) => ask({ index: OTHER + i }));
    await pass(1);
    expect(served).to.have.length(20);
    await pass(128 * 60);
    const waits = await Promise.all([...hanging, ...others]);
    expect([served.length, waits.filter((seconds) => seconds > 0).length]).to.deep.equal([128, 20]);
  });

  it("shares the places between a fleet with slow requests and one with fast ones", async () => {
    for (let i = 0; i < 60; i++) void ask({ index: i }, 1_500);
    for (let i = 0; i < 60; i++) void ask({ index: OTHER + i }, 50);
    await pass(1);
    expect(served).to.have.length(60);
  });

  it("gives repeats no turn of their fleet, and never refuses a request that stays", async () => {
    void crowd(500, { isRepeat: true });
    const own = [ask({ index: 7_000 }), ask({ index: 7_001, isRepeat: true, stays: true })];
    for (let i = 0; i < 100; i++) void ask({ index: OTHER + i });
    await pass(10);
    expect(await Promise.all(own)).to.deep.equal([0, 0]);
    expect(served.indexOf(7_000)).to.be.below(3);
  });

  /** Runs both clocks, in steps of 100 ms. */
  async function passWithTimers(seconds: number): Promise<void> {
    for (let step = 0; step < 10 * seconds; step++) {
      await pass(0.1);
      mock.timers.tick(100);
    }
  }
  /** Returns how many of 24 requests are begun together. */
  async function places(): Promise<number> {
    const [before, held] = [served.length, Promise.withResolvers<void>()];
    const work = (): Promise<void> => (served.push(0), held.promise);
    const asked = Array.from({ length: 24 }, (_, index) => queue.run({ index }, work).catch(String));
    await nextTurn();
    const begun = served.length - before;
    held.reject(new Error("counted"));
    await Promise.all(asked);
    return begun;
  }

  it("a queue on a slow processor begins fewer certificates, so that a crowd is served without late work", async () => {
    // All certificates in progress share a processor that finishes one in 1.5 s, and are given up after 10 s.
    const left = new Map<number, number>();
    const late: number[] = [];
    async function sign(index: number): Promise<number> {
      left.set(index, 1_500);
      for (const end = clock.now() + 10_000; (left.get(index) as number) > 0;) {
        if (clock.now() >= end) return (left.delete(index), late.push(index), Promise.reject(overloaded(2)));
        await clock.sleep(100);
        left.set(index, (left.get(index) as number) - 100 / left.size);
      }
      left.delete(index);
      served.push(index);
      return 0;
    }
    const once = (index: number): Promise<number> =>
      queue.run({ index, longestWait: 4_500 }, () => sign(index)).catch((error: HttpError) => error.retryAfter ?? NaN);
    for (let index = 0; index < 60; index++)
      void (async () => {
        for (let wait; (wait = await once(index)) > 0;) await clock.sleep(1000 * wait);
      })();
    await passWithTimers(150);
    expect(served).to.have.length(60);
    expect(late, "only those that were begun before the first measurement").to.have.length(8);
  });

  it("a queue loses at most half of its places to stalled certificates, keeps one, and regains one with each quick one", async () => {
    const seen: number[] = [];
    for (const milliseconds of [60_000, 60_000, 60_000, 60_000, 50, 50, 2_000]) {
      const count = milliseconds > 10_000 ? await places() : 1;
      for (let index = 0; index < count; index++) void ask({ index }, milliseconds);
      await pass(milliseconds / 1000);
      seen.push(await places());
    }
    expect(seen).to.deep.equal([4, 2, 1, 1, 2, 3, 4]);
    await pass(121);
    expect(await places(), "after two minutes without a certificate").to.equal(8);
  });

  it("a queue keeps its places if an order waits for an outside host", async () => {
    void ask({ index: 1, stays: true }, 60_000);
    await pass(60);
    expect(await places()).to.equal(8);
  });

  it("a queue refuses requests whose clients cannot wait longer, and spreads them at the rate of all their servers", async () => {
    const held = Array.from({ length: 8 }, (_, index) => ask({ index }, 2_900));
    await nextTurn();
    const patient = ask({ index: 8 });
    const hurried = crowd(110, { longestWait: 1_000, servers: 4 });
    await passWithTimers(4);
    expect(new Set(await Promise.all([...held, patient]))).to.deep.equal(new Set([0]));
    expect(new Set(await Promise.all(hurried))).to.deep.equal(new Set([2]));
    expect([served.length, await places()]).to.deep.equal([9, 8]);
  });

  it("a queue sends clients that ask all members away for at most 40 s", async () => {
    const answers = crowd(8_000, { servers: 2 });
    await pass(10);
    expect(Math.max(...(await Promise.all(answers)))).to.equal(40);
  });

  it("does no work for a client that has left", async () => {
    const client = new AbortController();
    void crowd(8);
    const left = queue.run({ index: 9, signal: client.signal }, async () => served.push(9)).catch(String);
    client.abort("left");
    await pass(1);
    expect([await left, served.length]).to.deep.equal(["left", 8]);
  });

  it("spreads clients beyond the longest time over its second half", () => {
    const draws = [0, 0.5, 0.999];
    const spread = new RetrySpread({ longestSeconds: 300, now: () => 0, random: () => draws.shift() as number });
    expect(Array.from({ length: 6 }, () => spread.next("", 100_000, 2))).to.deep.equal([2, 102, 202, 150, 225, 300]);
  });
});
