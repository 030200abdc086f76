/** The traffic of a real consortium without devices. It needs root, geth, cometbft and VDE, like the fault campaign. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import type { OffchainFigure } from "../figure.js";

/** The scenario runs from its sources, and this file from `dist`. */
const SCENARIOS = new URL("../../../test/e2e/", import.meta.url);

export const consortiumIdleKilobytesPerSecond: OffchainFigure = {
  operation: "consortiumIdleKilobytesPerSecond",
  unit: "kB/s that the busiest of four sites sends from one head to the next, with node, validator and all headers",
  goal: 8,
  best: undefined,
  source: undefined,
  requires: "cometbft",

  async measure(seconds = CHAIN_PARAMETERS.consortium.headSeconds) {
    const launch = new URL("campaign/launch.ts", SCENARIOS).href;
    const { runIsolated } = (await import(launch)) as { runIsolated(...words: string[]): Promise<void> };
    const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
    await runIsolated(fileURLToPath(new URL("consortium/idle.ts", SCENARIOS)), folder, String(seconds));
    const text = await readFile(join(folder, "idle.json"), "utf8");
    await rm(folder, { recursive: true });
    console.error(text);
    return Math.max(...(JSON.parse(text) as { bytesPerSecond: number }[]).map((site) => site.bytesPerSecond)) / 1_000;
  },
};
