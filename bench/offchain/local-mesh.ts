/** Meshes on this machine with a process for each validator and their own chain, as `swarmkeep start` creates them. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import type { Progress } from "../../src/terminal/progress.js";
import { type Fleet, bringFleet, grantScope } from "../../src/demo/fleet-story.js";
import {
  type LocalMesh,
  type LocalMeshOptions,
  ROTATING,
  type Running,
  bringUp,
  nothingRunning,
} from "../../src/local/local-mesh.js";
import { stopAll } from "../../src/local/session.js";
import { openWorkspace } from "../../src/local/workspace.js";
import type { MeshParameters } from "../../src/committee/client/parameters.js";

const VALIDATORS = 7;

export const silent: Progress = {
  step: async (_, work) => (await work()).value,
  say: () => undefined,
  giveUp: () => undefined,
};

/** Runs `work` on a new mesh with a fleet and short terms of office, and stops everything afterwards. */
export function withLocalMesh<T>(
  work: (local: LocalMesh, fleet: Fleet) => Promise<T>,
  validators = VALIDATORS,
): Promise<T> {
  return withMesh(
    ROTATING,
    async (local) => work(local, await bringFleet(local, await grantScope(local, silent), silent)),
    validators,
  );
}

/** Runs `work` on a new mesh without devices. @param parameters differences from those of local chains */
export async function withMesh<T>(
  parameters: Partial<MeshParameters>,
  work: (local: LocalMesh) => Promise<T>,
  validators = VALIDATORS,
  more: LocalMeshOptions = {},
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  const options = { role: "local-mesh", persist: false, fresh: true, validators };
  const workspace = await openWorkspace(join(folder, "mesh"), options);
  const running: Running = nothingRunning();
  try {
    return await work(await bringUp(workspace, running, silent, { parameters, ...more }));
  } finally {
    await stopAll(running);
    await workspace.folder.close();
    await rm(folder, { recursive: true, force: true });
  }
}
