import { bytesToHex, randomBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { BoundedMap } from "../../../src/base/collections/bounded-map.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import {
  type Load,
  MemoryRelease,
  YoungGeneration,
  collectGarbage,
  limitHeapGrowth,
} from "../../../src/base/runtime/memory.js";
import { TYPESCRIPT, run } from "../../tools.js";

describe("memory", () => {
  it("is collected on request", async () => {
    const dropped = new WeakRef({ some: "object" });
    // A reference is kept until the current task ends.
    await new Promise((resolve) => setImmediate(resolve));
    collectGarbage();
    expect(dropped.deref()).to.equal(undefined);
  });

  it("grows less between two collections while the process is large", () => {
    let megabytes = 120;
    const flags: string[] = [];
    const adapt = limitHeapGrowth(
      () => megabytes * 1e6,
      (flag) => void flags.push(flag),
    );
    for (megabytes of [200, 230, 280, 190]) adapt();
    expect(flags).to.deep.equal([50, 30, 50].map((percent) => `--heap-growing-percent=${percent}`));
  });

  it("of a cache's hexadecimal keys is little more than their length", () => {
    const used = (): number => (collectGarbage(), process.memoryUsage().heapUsed);
    const [cache, before] = [new BoundedMap<string, true>(4_000), used()];
    while (cache.size < 4_000) cache.set(bytesToHex(randomBytes(500)), true);
    // In pieces, a key of 1,000 digits takes 16,000 bytes.
    expect((used() - before) / cache.size).to.be.below(3_000);
  });

  it("is not spent on undici by the program's import of node:http", async () => {
    const lean = new URL("../../../src/base/runtime/lean-http.ts", import.meta.url).href;
    const script = `await (await import("${lean}")).loadHttpAlone();
      const { default: http, globalAgent, request } = await import("node:http");
      const isLoaded = process.moduleLoadList.some((name) => name.includes("undici"));
      console.log(isLoaded, typeof request, typeof globalAgent, http.WebSocket === WebSocket)`;
    const { stdout } = await run(process.execPath, [...TYPESCRIPT, "--input-type=module", "-e", script]);
    expect(stdout.trim()).to.equal("false function object true");
  });

  it("is released once, half a minute after the start and after each change", () => {
    let [now, collections] = [0, 0];
    const release = new MemoryRelease({ ...systemClock, now: () => now }, () => collections++);
    const at = (second: number, state: string, load: Load = "quiet"): number => {
      now = 1_000 * second;
      release.advance(state, load);
      return collections;
    };
    expect([at(1, "first"), at(30, "first"), at(31, "first"), at(500, "first")]).to.deep.equal([0, 0, 1, 1]);
    expect([at(600, "second"), at(610, "third"), at(635, "third"), at(640, "third")]).to.deep.equal([1, 1, 1, 2]);
    expect([at(700, "busy"), at(730, "busy", "busy"), at(731, "busy"), at(760, "busy")]).to.deep.equal([2, 2, 2, 3]);
    expect([at(800, "last"), at(830, "last", "working"), at(831, "last")]).to.deep.equal([3, 3, 4]);
  });

  it("of the young generation grows only while the process is busy", () => {
    const limits: boolean[] = [];
    let [active, idle] = [0, 0];
    const young = new YoungGeneration(
      (isLimited) => limits.push(isLimited),
      () => ({ active, idle, utilization: 0 }),
    );
    for (const [worked, waited, load] of [
      [10, 990, "quiet"],
      [60, 940, "working"],
      [400, 600, "busy"],
      [250, 750, "working"],
    ] as const) {
      [active, idle] = [active + worked, idle + waited];
      expect(young.advance()).to.equal(load);
    }
    expect(limits).to.deep.equal([true, false, true]);
  });
});
