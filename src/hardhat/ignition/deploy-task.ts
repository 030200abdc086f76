/** Overrides `hardhat ignition deploy`, to pass the anchor to a module that uses `swarmkeep/ignition`. */
import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { readDeploymentParameters } from "@nomicfoundation/hardhat-ignition/helpers";
import type { DeploymentParameters, IgnitionModule } from "@nomicfoundation/ignition-core";
import type { HardhatRuntimeEnvironment } from "hardhat/types/hre";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { throwForHardhat } from "../plugin-error.js";
import { usesMesh, withAnchor } from "./parameters.js";

/** Returns undefined if the file cannot be loaded, which Ignition then reports. */
async function loadModule(hre: HardhatRuntimeEnvironment, path: string): Promise<IgnitionModule | undefined> {
  if (!existsSync(path)) return undefined;
  // A module may import artifacts, so build first. Ignition's own build then finds them in the cache.
  await hre.tasks.getTask("build").run({ quiet: true, noTests: true, defaultBuildProfile: "production" });
  const loaded: { default?: IgnitionModule } = await import(pathToFileURL(path).href).catch(() => ({}));
  return loaded.default;
}

/** Reads the option `parameters` as Ignition does: a file, JSON5 text, or by default the module's own file. */
async function readParameters(option: string | undefined, usualFile: string): Promise<DeploymentParameters> {
  if (option === undefined) return existsSync(usualFile) ? readDeploymentParameters(usualFile) : {};
  if (/\.json5?$/.test(option)) return readDeploymentParameters(resolve(option));
  // Ignition exports its parser only for files.
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-"));
  try {
    const file = join(folder, "parameters.json5");
    await writeFile(file, option);
    return await readDeploymentParameters(file);
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function anchorOf(hre: HardhatRuntimeEnvironment): Promise<string> {
  const connection = await hre.network.create();
  return connection.swarmkeep.getAnchor().catch(throwForHardhat).finally(connection.close);
}

const deploy: TaskOverrideActionFunction = async (args, hre, runSuper) => {
  const module = await loadModule(hre, resolve(args["modulePath"]));
  if (module === undefined || !usesMesh(module)) return runSuper(args);
  const given = await readParameters(args["parameters"], join(hre.config.paths.ignition, `${module.id}.config.json`));
  const parameters = await withAnchor(given, () => anchorOf(hre));
  const text = JSON.stringify(parameters, (_, value: unknown) => (typeof value === "bigint" ? `${value}n` : value));
  return runSuper({ ...args, parameters: text });
};

export default deploy;
