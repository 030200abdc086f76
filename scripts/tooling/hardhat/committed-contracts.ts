/**
 * Hardhat plugin that gives scripts, deployments and tests the committed artifacts of unchanged contracts, so that they
 * wait only for contracts that were edited or added. `hardhat compile` still builds everything.
 */
import { resolve } from "node:path";

import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { areDeployedCurrent } from "../contract-sources.mjs";
import { writeAllTypes } from "../contract-types.mjs";
import { unpackArchive } from "../test-artifacts.mjs";
import { override } from "./override.js";

/** Tasks that begin with a build, of which they use only ABIs and bytecode. */
const USE_ARTIFACTS = ["run", "console", "test", "test mocha", "ignition deploy", "ignition visualize"];

/** Whether the next build is the one that such a task begins with. The arguments of a build do not name its caller. */
let needsOnlyArtifacts = false;

const useArtifacts: TaskOverrideActionFunction = (args, hre, runSuper) => {
  const { coverage, gasStats, gasStatsJson } = hre.globalOptions;
  const needsWholeOutput = coverage || gasStats || gasStatsJson !== undefined || args["verify"] === true;
  needsOnlyArtifacts = args["noCompile"] !== true && !needsWholeOutput;
  return runSuper(args);
};

const build: TaskOverrideActionFunction = async (args, hre, runSuper) => {
  const isForArtifacts = needsOnlyArtifacts;
  needsOnlyArtifacts = false;
  const profile = hre.config.solidity.profiles[hre.globalOptions.buildProfile ?? args["defaultBuildProfile"]];
  // Hardhat reports an unknown profile. Coverage builds instrumented code, which must not reach the types.
  if (profile === undefined || hre.globalOptions.coverage) return runSuper(args);

  // Unpack the archive even when building single files, since types are generated for all contracts.
  const unchanged = unpackArchive(profile).unchanged.map((path) => resolve(hre.config.paths.root, path));
  let result: unknown;
  if (isForArtifacts) {
    const files: string[] = [];
    for (const path of await hre.solidity.getRootFilePaths()) {
      if (!unchanged.includes(path) && (await hre.solidity.getScope(path)) === "contracts") files.push(path);
    }
    if (files.length > 0) result = await runSuper({ ...args, files });
    if (!areDeployedCurrent()) {
      console.error("A contract of the mesh has changed. Swarmkeep deploys its previous code until `npm run build`.");
    }
  } else {
    result = await runSuper(args);
  }
  if (!hre.globalOptions.noTypechain) await writeAllTypes();
  return result;
};

/** `swarmkeep/hardhat` builds once more before Ignition does, in a conditional plugin. Only another one can wrap that. */
const beforeSwarmkeep: HardhatPlugin = {
  id: "swarmkeep:committed-contracts-outermost",
  tasks: [override("ignition deploy", useArtifacts)],
};

export const committedContracts: HardhatPlugin = {
  id: "swarmkeep:committed-contracts",
  tasks: [override("build", build), ...USE_ARTIFACTS.map((name) => override(name, useArtifacts))],
  conditionalDependencies: [{ condition: () => [], plugin: async () => ({ default: beforeSwarmkeep }) }],
};
