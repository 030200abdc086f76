/** What the subtasks of `hardhat swarm` share. */
import type { NewTaskActionFunction, TaskArguments } from "hardhat/types/tasks";

import { type OpenMesh, openLocalMesh } from "../../local/library.js";
import { throwForHardhat } from "../plugin-error.js";

/** Returns an action that works on the project's running mesh. It waits for one that is starting. */
export function meshAction<Arguments extends TaskArguments>(
  work: (mesh: OpenMesh, given: Arguments) => Promise<unknown>,
): NewTaskActionFunction<Arguments> {
  return (given, { config }) =>
    openLocalMesh(config.swarmkeep.folder)
      .then((mesh) => work(mesh, given))
      .catch(throwForHardhat);
}
