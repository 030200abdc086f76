/**
 * Hardhat plugin that runs the tests in TypeScript on several cores. Named files run in one process, since Mocha's
 * parallel mode refuses `.only`, and prints a file's results only at its end.
 */
import { availableParallelism } from "node:os";

import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { override } from "./override.js";

/** Mocha's default leaves one core idle. Each process has networks of its own, so memory limits their number. */
const JOBS = Math.min(availableParallelism(), 4);

const testMocha: TaskOverrideActionFunction = async (args, hre, runSuper) => {
  const parallel = args["testFiles"].length === 0 && JOBS > 1;
  hre.config.test.mocha = { parallel, jobs: JOBS, ...hre.config.test.mocha };
  return runSuper(args);
};

export const mochaTests: HardhatPlugin = {
  id: "swarmkeep:mocha-tests",
  tasks: [override("test mocha", testMocha)],
};
