/** Tells other processes that `up` has started its mesh, and where the explorer is: its port can change with each start. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { pause } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { lockHolder } from "../base/runtime/lock.js";

const FILE = "explorer-url.txt";
const MAXIMUM_BYTES = 256;
const POLL_MILLISECONDS = 250;

export function clearReady(folder: string): Promise<void> {
  return rm(join(folder, FILE), { force: true });
}

export function announceReady(folder: string, explorer: string): Promise<void> {
  return writeAtomically(join(folder, FILE), `${explorer}\n`);
}

/**
 * Returns the explorer's address. Waits for a mesh that is starting, whose steps have their own time limits.
 * @throws SwarmkeepError `mesh-not-running`
 */
export async function awaitReady(folder: string): Promise<string> {
  while (existsSync(folder) && (await lockHolder(folder)) !== undefined) {
    const content = await readIfPresent(join(folder, FILE), MAXIMUM_BYTES);
    if (content !== undefined) return Buffer.from(content).toString("utf8").trim();
    await pause(POLL_MILLISECONDS);
  }
  throw new SwarmkeepError(`no local mesh is running in ${folder}`, {
    kind: "environment",
    code: "mesh-not-running",
    advice:
      "Start it in another terminal and leave it running: `npx hardhat run scripts/deploy.ts --network localhost`, or `swarmkeep up` with this folder as --data.",
    details: { folder },
  });
}
