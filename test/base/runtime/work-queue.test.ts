import { expect } from "chai";

import { WorkQueue } from "../../../src/base/runtime/work-queue.js";

describe("a queue of work", () => {
  it("runs a limited number in order, and refuses work behind 4,096 others", async () => {
    const queue = new WorkQueue(2, () => new Error("full"));
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const begun: number[] = [];
    const all = [...Array(2 + 4_096).keys()];
    const running = all.map((i) => queue.run(() => (begun.push(i), finished)));
    expect(await queue.run(async () => "ran").catch((error: Error) => error.message)).to.equal("full");
    expect(begun).to.deep.equal([0, 1]);
    finish();
    await Promise.all(running);
    expect(begun).to.deep.equal(all);
    expect(queue.isBusy).to.equal(false);
  });
});
