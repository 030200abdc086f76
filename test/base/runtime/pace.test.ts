import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { Pace, ownTurn } from "../../../src/base/runtime/pace.js";
import { nativeSha256 } from "../../../src/base/runtime/sha256.js";

/** Returns the waits of work whose steps take these milliseconds, while others work for 7 ms in each wait. */
async function waitsOf(kind: "urgent" | "background", steps: readonly number[]): Promise<number[]> {
  let busy = 1_000;
  const waits: number[] = [];
  const wait = async (milliseconds: number): Promise<void> => {
    waits.push(milliseconds);
    busy += 7;
  };
  function* work(): Generator<number> {
    for (const step of steps) {
      busy += step;
      yield step;
    }
  }
  expect(await new Pace(kind, { busy: () => busy, wait }).collect(work())).to.deep.equal(steps);
  return waits;
}

describe("long work", () => {
  it("yields to the event loop after every 10 ms of work", async () => {
    expect(await waitsOf("urgent", [4, 5])).to.deep.equal([]);
    expect(await waitsOf("urgent", [4, 5, 1, 9, 30, 2])).to.deep.equal([0, 0]);
  });

  it("pauses background work for twice its busy time, but at most 50 ms", async () => {
    expect(await waitsOf("background", [6, 6, 3, 20, 5_000])).to.deep.equal([24, 46, 50]);
  });

  it("lets a pending callback run during long work", async () => {
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    const pace = new Pace("urgent");
    for (const end = performance.now() + 60_000; performance.now() < end;) {
      await pace.step();
      if (hasTurned) break;
    }
    expect(hasTurned).to.equal(true);
  });

  it("resumes concurrent callers in separate turns of the event loop", async () => {
    const order: string[] = [];
    const work = async (name: string): Promise<void> => {
      await ownTurn();
      order.push(name);
      setImmediate(() => order.push("turn"));
    };
    await Promise.all(["a", "b", "c", "d"].map(work));
    expect(order.slice(0, 7).filter((name) => name === "turn").length).to.be.at.least(2);
    expect(order.filter((name) => name !== "turn")).to.deep.equal(["a", "b", "c", "d"]);
  });

  it("computes the same SHA-256 with OpenSSL as in JavaScript", () => {
    for (let length = 0; length < 200; length++) {
      const input = new Uint8Array(length + 1).fill(length).subarray(1);
      expect(nativeSha256(input)).to.deep.equal(sha256(input));
    }
  });
});
