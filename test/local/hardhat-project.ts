/** A user's Hardhat project with Ignition, whose packages are links to this checkout's. */
import { execFile } from "node:child_process";
import { symlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";

import { expect } from "chai";

import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { scratchFolder } from "../base/runtime/scratch.js";

const PACKAGES = [".bin", "@nomicfoundation", "ethers", "hardhat", "solc"];

/** A contract, and a module that deploys it and adds 5. */
export const COUNTER = {
  "contracts/Counter.sol": `
    // SPDX-License-Identifier: MIT
    pragma solidity ^0.8.0;
    contract Counter {
      uint256 public total;
      error Zero();
      function add(uint256 amount) external { require(amount > 0, Zero()); total += amount; }
    }`,
  "ignition/modules/Counter.js": `
    import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
    export default buildModule("Counter", (m) => {
      const counter = m.contract("Counter");
      m.call(counter, "add", [5]);
      return { counter };
    });`,
} as const;

/**
 * Returns a project's configuration.
 * @param networks the source of the entries of `networks`
 * @param hasPlugin whether it loads Swarmkeep's plugin, which needs the built package
 */
export function configWith(networks: string, hasPlugin = false): Record<string, string> {
  const text = `
    import { fileURLToPath } from "node:url";
    import ethers from "@nomicfoundation/hardhat-ethers";
    import ignition from "@nomicfoundation/hardhat-ignition-ethers";
    import { configVariable } from "hardhat/config";
    ${hasPlugin ? 'import swarmkeep from "swarmkeep/hardhat";' : ""}
    export default {
      plugins: [ethers, ignition, ${hasPlugin ? "swarmkeep" : ""}],
      solidity: { version: "0.8.37", path: fileURLToPath(import.meta.resolve("solc/soljson.js")) },
      networks: { ${networks} },
    };`;
  return { "hardhat.config.ts": text };
}

/** Returns the folder of a new project with these files. */
export async function createProject(files: Readonly<Record<string, string>>): Promise<string> {
  const project = await scratchFolder();
  await makeFolder(join(project, "node_modules"));
  for (const name of PACKAGES) await symlink(resolve("node_modules", name), join(project, "node_modules", name));
  await symlink(resolve("."), join(project, "node_modules", "swarmkeep"));
  for (const [name, text] of Object.entries({ "package.json": '{ "name": "own", "type": "module" }', ...files })) {
    await makeFolder(dirname(join(project, name)));
    await writeFile(join(project, name), text);
  }
  return project;
}

/** Runs a command of Hardhat, and returns its output. The message of a failure has both outputs. */
export async function hardhatIn(project: string, line: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  // `hardhat test` passes its own options on in the environment.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HARDHAT_"));
  const env = { ...Object.fromEntries(inherited), NO_COLOR: "1", ...variables };
  const words = ["node_modules/hardhat/dist/src/cli.js", ...line.split(" ")];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: project, env }).catch(
    (error: Error & { stdout: string }) => expect.fail(error.message + error.stdout),
  );
  return stdout;
}
