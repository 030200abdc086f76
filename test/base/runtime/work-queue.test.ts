import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import { KeyedQueues, WorkQueue } from "../../../src/base/runtime/work-queue.js";

describe("a queue of work", () => {
  it("runs a limited number in order, and refuses work behind 4,096 others", async () => {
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

  it("runs one at a time for each key, goes on after a failure, and lets other keys pass", async () => {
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
