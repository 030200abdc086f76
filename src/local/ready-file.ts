/** Tells other processes that `up` has started its mesh, and where the explorer is: its port can change with each start. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { pause } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { lockHolder } from "../base/runtime/lock.js";
import type { ExplorerAddress } from "./explorer-links.js";

const FILE = "ready.txt";
const MAXIMUM_BYTES = 256;
const POLL_MILLISECONDS = 250;
/**
 * How long to wait while no process holds the mesh's folder: `up` takes a moment to load, and to replace an earlier
 * folder.
 */
const ABSENT_MILLISECONDS = 3_000;

/**
 * Writes the file that announces a running mesh and its explorer's address. Only the folder's owner can read the
 * access key in it, like the registrar's passphrase beside it.
 * @returns a function that withdraws the announcement
 */
export async function announceReady(folder: string, { url, key = "" }: ExplorerAddress): Promise<() => Promise<void>> {
  const path = join(folder, FILE);
  await writeAtomically(path, `${process.pid} ${url} ${(await lockHolder(folder))?.number} ${key}\n`);
  return () => rm(path, { force: true });
}

/**
 * Returns the explorer's address. Waits for a mesh that is starting, whose steps have their own time limits.
 * @throws SwarmkeepError `mesh-not-running`
 */
export async function awaitReady(folder: string): Promise<ExplorerAddress> {
  for (let absent = 0; absent < ABSENT_MILLISECONDS; await pause(POLL_MILLISECONDS)) {
    const holder = existsSync(folder) ? await lockHolder(folder) : undefined;
    const content = await readIfPresent(join(folder, FILE), MAXIMUM_BYTES);
    const [, url, number, key] = new TextDecoder().decode(content).trim().split(" ");
    // Check that the current lock holder wrote the file, since a killed process leaves it behind. Compare the lock's
    // number, because process ids repeat in containers.
    if (Number(number) === holder?.number && url !== undefined) return { url, key };
    absent = holder === undefined ? absent + POLL_MILLISECONDS : 0;
  }
  throw new SwarmkeepError(`no local mesh is running in ${folder}`, {
    kind: "environment",
    code: "mesh-not-running",
    advice:
      "Start it in another terminal and leave it running: `npx hardhat swarm`, or `swarmkeep up` with this folder as --data.",
    details: { folder },
  });
}
