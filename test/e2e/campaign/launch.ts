/** Runs a campaign in namespaces for network, mounts and processes, so that it reaches nothing and leaves nothing behind. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { BACKUP_VARIABLES } from "../../backup-key.js";
import { COMPILE_CACHE } from "../../program-caches.js";
import { TYPESCRIPT, hasTool, run } from "../../tools.js";
import { noSlowNetwork } from "../network/slow-network.js";
import { guarded } from "../processes.js";
import { type History, readHistory } from "./history.js";
import type { Round } from "./plan.js";

const CONDUCTOR = fileURLToPath(new URL("./conductor.ts", import.meta.url));
const NAMESPACES = ["--net", "--pid", "--mount-proc", "--kill-child"];
/**
 * The first process of a namespace has to collect orphans, which a waiting shell does. It also gives the campaign priority,
 * among sessions and among processes: a lack of processor time would be an unrecorded fault of all sites.
 */
const INIT = ["sh", "-c", 'echo -10 2>/dev/null >/proc/self/autogroup; nice -n -10 "$@"; exit $?', "init"];

/** Returns the reason why this machine cannot run a campaign, if any. */
export async function campaignObstacle(): Promise<string | undefined> {
  if (!hasTool("geth") || !hasTool("cometbft")) return "geth or cometbft is not installed";
  if ((await run("unshare", [...NAMESPACES, "true"])).code !== 0) return "it needs root on Linux, for namespaces";
  return noSlowNetwork();
}

/** @param folder a new folder for the plan, the history and the logs */
export async function runCampaign(rounds: readonly Round[], folder: string): Promise<History> {
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, "plan.json"), JSON.stringify(rounds));
  await runIsolated(CONDUCTOR, folder);
  return readHistory(folder);
}

/** Runs a script in new namespaces. Its arguments are the folder for its logs, and `words`. */
export async function runIsolated(script: string, folder: string, ...words: string[]): Promise<void> {
  const scratch = await mkdtemp(join(tmpdir(), "swarmkeep-"));
  // The library warns about each faulty endpoint.
  const node = [process.execPath, "--no-warnings", ...TYPESCRIPT];
  const child = spawn("unshare", [...NAMESPACES, ...INIT, ...node, script, folder, ...words], {
    env: {
      PATH: process.env["PATH"],
      SWARMKEEP_LOG: process.env["SWARMKEEP_LOG"],
      HOME: scratch,
      TMPDIR: scratch,
      NODE_COMPILE_CACHE: COMPILE_CACHE,
      ...BACKUP_VARIABLES,
    },
    // In its own session, so that its priority applies to nothing else.
    detached: true,
    stdio: ["ignore", "inherit", "inherit"],
  });
  guarded(child);
  const [code] = await once(child, "exit").finally(() => rm(scratch, { recursive: true, force: true }));
  if (code !== 0) throw new Error(`the run broke off with ${code}; its logs are in ${folder}`);
}
