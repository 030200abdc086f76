import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import { FairQueue, KeyedQueues, WorkQueue } from "../../../src/base/runtime/work-queue.js";

describe("a queue of work", () => {
  it("runs queued tasks in order, with limits on running and waiting tasks", async () => {
    const queue = new WorkQueue(2, () => new Error("full"));
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const begun: number[] = [];
    const all = [...Array(2 + 4_096).keys()];
    const running = all.map((i) => queue.run(() => (begun.push(i), finished)));
    expect(await queue.run(async () => "ran").catch((error: Error) => error.message)).to.equal("full");
    await setImmediate();
    expect([begun, queue.isBusy]).to.deep.equal([[0, 1], true]);
    finish();
    await Promise.all(running);
    expect(begun).to.deep.equal(all);
    await setImmediate();
    expect(queue.isBusy).to.equal(false);
  });

  it("shares a queue fairly among keys, dropping tasks of the busiest key when it is full", async () => {
    const queue = new FairQueue(1, () => new Error("full"));
    const begun: string[] = [];
    const start = (key: string, i: number): Promise<unknown> =>
      queue
        .run(key, async () => (begun.push(`${key}${i}`), i === 0 ? Promise.reject(new Error("failed")) : "done"))
        .catch((error: Error) => error.message);
    const large = Array.from({ length: 4_097 }, (_, i) => start("a", i));
    expect(await Promise.all([start("b", 0), start("b", 1)])).to.deep.equal(["failed", "done"]);
    expect((await Promise.all(large)).slice(-4)).to.deep.equal(["done", "full", "full", "full"]);
    expect([begun.slice(0, 6), begun.length]).to.deep.equal([["a0", "b0", "a1", "b1", "a2", "a3"], 4_096]);
    expect(await start("a", 1)).to.equal("done");
  });

  it("runs one task at a time for each key, even after a failure", async () => {
    const queues = new KeyedQueues();
    const begun: string[] = [];
    const fail = new Map<string, (error: Error) => void>();
    const start = (key: string, name: string): Promise<unknown> =>
      queues
        .run(key, () => new Promise((_, reject) => (begun.push(name), fail.set(name, reject))))
        .catch((error: Error) => error.message);
    const [first] = [start("a", "a1"), start("a", "a2"), start("b", "b1")];
    await setImmediate();
    expect(begun).to.deep.equal(["a1", "b1"]);
    fail.get("a1")!(new Error("failed"));
    expect(await first).to.equal("failed");
    void start("a", "a3");
    await setImmediate();
    expect(begun).to.deep.equal(["a1", "b1", "a2"]);
  });
});
