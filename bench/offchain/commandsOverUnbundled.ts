/** Processor time of two commands, over that of 0.5.0, which had no bundle. Both programs take turns on one mesh of `up`. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import { MAIN } from "../../src/local/daemon-process.js";
import { releasedProgram } from "../../test/e2e/released-program.js";
import type { OffchainFigure } from "../figure.js";

const UNBUNDLED = { version: "0.5.0", commit: "289f16ea60f4c3ba1a9e640a5144ba6fb3e3d59c", bundles: ["bundle"] };
const ROUNDS = 21;
const COMMANDS = {
  meshStatusOverUnbundled: ["mesh", "status", "--context", "local"],
  deviceShowOverUnbundled: ["device", "show", "--context", "lamp"],
};
const REPORT = 'process.on("exit", () => console.error(process.cpuUsage().user + process.cpuUsage().system));';

/** Runs a command, and returns its processor time in microseconds. */
async function timeOf(program: string, words: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  const report = `--import=data:text/javascript,${encodeURIComponent(REPORT)}`;
  const { stderr } = await promisify(execFile)(process.execPath, [report, program, ...words], { env });
  return Number(stderr.trim().split("\n").at(-1));
}

async function measure(): Promise<Record<string, number>> {
  const released = await releasedProgram(UNBUNDLED);
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  // Without this machine's variables: a compile cache or further root certificates would change the ratio.
  const env = { PATH: process.env["PATH"], HOME: folder };
  const up = spawn(process.execPath, [MAIN, "up", "--json"], { env, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(up, "close");
  try {
    for await (const line of createInterface({ input: up.stdout })) if (line.includes('"ready":true')) break;
    await timeOf(MAIN, ["device", "new", "lamp"], env);
    const medians: Record<string, number> = {};
    for (const [operation, words] of Object.entries(COMMANDS)) {
      const ratios: number[] = [];
      while (ratios.length < ROUNDS)
        ratios.push((await timeOf(MAIN, words, env)) / (await timeOf(released, words, env)));
      medians[operation] = ratios.toSorted((a, b) => a - b)[ROUNDS >> 1] ?? NaN;
    }
    return medians;
  } finally {
    up.kill("SIGINT");
    up.stdout.resume();
    await ended;
    await rm(folder, { recursive: true, force: true });
  }
}

export const commandsOverUnbundled: readonly OffchainFigure[] = Object.entries(COMMANDS).map(([operation, words]) => ({
  operation,
  unit: `x the processor time of \`${words.slice(0, 2).join(" ")}\` in 0.5.0, on the mesh of \`up\`; median of ${ROUNDS} pairs`,
  goal: 0.6,
  best: undefined,
  source: undefined,
  measure,
}));
