/** Hardhat plugin that runs the tests in Solidity last, since they wait for a whole compilation after a change. */
import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { override } from "./override.js";

/** The user's `--no-compile` of `hardhat test`, which passes that flag to its subtasks in any case. */
let noCompile: boolean | undefined;

const test: TaskOverrideActionFunction = (args, hre, runSuper) => {
  noCompile = args["noCompile"] === true;
  // Hardhat runs the subtasks in the order of this map.
  const { subtasks } = hre.tasks.getTask("test");
  const solidity = hre.tasks.getTask(["test", "solidity"]);
  subtasks.delete("solidity");
  subtasks.set("solidity", solidity);
  return runSuper(args);
};

const testSolidity: TaskOverrideActionFunction = async (args, hre, runSuper) => {
  if (!(noCompile ?? args["noCompile"])) {
    // Build everything even for a single test: Hardhat's runner needs the full compiler output of every artifact.
    await hre.tasks.getTask("build").run({ quiet: true });
  }
  return runSuper({ ...args, noCompile: true });
};

export const solidityTests: HardhatPlugin = {
  id: "swarmkeep:solidity-tests",
  tasks: [override("test", test), override("test solidity", testSolidity)],
};
