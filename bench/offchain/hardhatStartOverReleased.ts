/**
 * Processor time from `npx hardhat swarm` to the explorer's link, over that of the two commands of 0.7.0. Each start has
 * a new Hardhat project without contracts, and the two versions take turns.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { freePorts } from "../../src/base/net/free-ports.js";
import { PACKAGE_FOLDER } from "../../src/base/runtime/package-folder.js";
import { COMPILE_CACHE } from "../../src/local/compile-cache.js";
import { type ReleasedVersion, releasedProgram } from "../../test/e2e/released-program.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { treeTime } from "./processor-time.js";

const RELEASED: ReleasedVersion = {
  version: "0.7.0",
  commit: "bdd32f0161de5f027aafd13eb0a788cdc647e1b1",
  bundles: ["bundle", "program"],
};
const CHECKOUT = fileURLToPath(PACKAGE_FOLDER);
const ROUNDS = 5;
const LINK = /^explorer +http/;

interface Start {
  /** The folder of the package `swarmkeep`. */
  readonly swarmkeep: string;
  /** Files of that folder, which the project copies. */
  readonly files: readonly string[];
  readonly config: string;
  /** Hardhat's arguments, and the lines at which the time is read. The next command begins after the last line. */
  readonly commands: readonly { readonly words: readonly string[]; readonly lines: readonly RegExp[] }[];
}

function currentStart(port: number): Start {
  return {
    swarmkeep: CHECKOUT,
    files: [],
    config: `import swarmkeep from "swarmkeep/hardhat";
      export default { plugins: [swarmkeep], swarmkeep: { port: ${port} } };`,
    commands: [{ words: ["swarm"], lines: [LINK, /^anchor /] }],
  };
}

/**
 * The node is that of the release's checkout: Hardhat's own would spend more time, on printing each request. A build
 * would download a compiler, although the project has no contracts.
 */
function releasedStart(port: number, folder: string): Start {
  const networks = {
    node: { type: "edr-simulated", mining: { auto: true, interval: 1_000 }, allowBlocksWithSameTimestamp: true },
    localhost: { type: "http", url: `http://127.0.0.1:${port}` },
  };
  return {
    swarmkeep: folder,
    files: ["scripts/deploy.ts", "scripts/tooling/hardhat/quiet-node.ts", "scripts/tooling/hardhat/override.ts"],
    config: `import { quietNode } from "./scripts/tooling/hardhat/quiet-node.js";
      export default { plugins: [quietNode], networks: ${JSON.stringify(networks)} };`,
    commands: [
      { words: ["node", "--port", String(port)], lines: [/^Started HTTP/] },
      { words: ["run", "scripts/deploy.ts", "--network", "localhost", "--no-compile"], lines: [LINK] },
    ],
  };
}

/** Both versions get this checkout's Hardhat. */
async function writeProject(project: string, { swarmkeep, files, config }: Start): Promise<void> {
  const installed = join(project, "node_modules");
  await mkdir(join(installed, ".bin"), { recursive: true });
  await symlink(swarmkeep, join(installed, "swarmkeep"));
  for (const name of ["hardhat", ".bin/hardhat"])
    await symlink(join(CHECKOUT, "node_modules", name), join(installed, name));
  for (const file of files) await cp(join(swarmkeep, file), join(project, file));
  await writeFile(join(project, "package.json"), JSON.stringify({ name: "project", type: "module" }));
  await writeFile(join(project, "hardhat.config.ts"), config);
}

/** Yields once for each of the wanted lines, in their order. */
async function* arrivals(output: NodeJS.ReadableStream, wanted: readonly RegExp[]): AsyncGenerator<void> {
  const [missing, printed] = [[...wanted], [] as string[]];
  try {
    for await (const line of createInterface({ input: output })) {
      printed.push(line);
      if (!missing[0]?.test(line)) continue;
      missing.shift();
      yield;
      if (missing.length === 0) return;
    }
  } finally {
    output.resume();
  }
  throw new Error(`the command ended without a line ${missing[0]}:\n${printed.join("\n")}`);
}

/** Returns for each line of the commands the milliseconds of processor time that all processes have used until then. */
async function timesOf(start: Start): Promise<number[]> {
  const cwd = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  // Without this machine's variables: a compile cache or further root certificates would change the ratio.
  const env = { PATH: process.env["PATH"], HOME: cwd, npm_config_update_notifier: "false" };
  const running: { readonly pid: number; readonly ended: Promise<unknown> }[] = [];
  const times: number[] = [];
  try {
    await writeProject(cwd, start);
    for (const { words, lines } of start.commands) {
      const child = spawn("npx", ["--no", "--", "hardhat", ...words], {
        cwd,
        env,
        stdio: ["ignore", "pipe", "inherit"],
        detached: true,
      });
      running.push({ pid: child.pid as number, ended: once(child, "close") });
      for await (const _ of arrivals(child.stdout, lines))
        times.push(running.reduce((sum, { pid }) => sum + treeTime(pid), 0));
    }
    return times;
  } finally {
    for (const { pid, ended } of running.toReversed()) {
      interrupt(pid);
      await ended;
    }
    await rm(cwd, { recursive: true, force: true });
  }
}

/** Signals a process group, as Ctrl-C does. */
function interrupt(leader: number): void {
  try {
    process.kill(-leader, "SIGINT");
  } catch {
    // The command has failed, which the caller reports.
  }
}

async function measure(rounds = ROUNDS): Promise<Record<string, number>> {
  const released = join(await releasedProgram(RELEASED), "../../../..");
  const [port = 0] = await freePorts(1);
  const [starts, wholes]: [number[], number[]] = [[], []];
  while (starts.length < rounds) {
    // As on the first start after an installation.
    await rm(COMPILE_CACHE, { recursive: true, force: true });
    const [link = NaN, ready = NaN] = await timesOf(currentStart(port));
    const [, earlier = NaN] = await timesOf(releasedStart(port, released));
    process.stderr.write(`${link} ms until the link, ${ready} ms until ready; ${earlier} ms in ${RELEASED.version}\n`);
    starts.push(link / earlier);
    wholes.push(ready / earlier);
  }
  return { hardhatStartOverReleased: median(starts), hardhatReadyOverReleased: median(wholes) };
}

const UNIT = `x the processor time of \`hardhat node\` and \`deploy.ts\` in ${RELEASED.version}, from \`hardhat swarm\``;

export const hardhatStartOverReleased: readonly OffchainFigure[] = (
  [
    ["hardhatStartOverReleased", "to the explorer with a signing committee", 0.5],
    ["hardhatReadyOverReleased", "until devices can enrol", undefined],
  ] as const
).map(([operation, end, goal]) => ({
  operation,
  unit: `${UNIT} ${end}; median of ${ROUNDS} pairs`,
  goal,
  best: undefined,
  source: undefined,
  measure,
}));
