/** Size of an installation: the package as it would be published, with all its dependencies. */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import type { OffchainFigure } from "../figure.js";

const run = promisify(execFile);
const PROJECT = fileURLToPath(new URL("../../../", import.meta.url));
const MEGABYTE = 1e6;

function installed(operation: string, goal: number, options: readonly string[]): OffchainFigure {
  return { operation, unit: "MB of files", goal, best: undefined, source: undefined, measure: () => measure(options) };
}

/** A device: without optional packages. */
export const agentInstalledMegabytes = installed("agentInstalledMegabytes", 15, ["--omit=optional"]);
/** Everything: validator, operator, explorer, and a local chain. */
export const validatorInstalledMegabytes = installed("validatorInstalledMegabytes", 120, []);

async function measure(options: readonly string[]): Promise<number> {
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
  try {
    // Package a fresh clone, because the checkout's build also contains the test contracts.
    const source = join(folder, "source");
    await run("git", ["clone", "--quiet", PROJECT, source]);
    await symlink(join(PROJECT, "node_modules"), join(source, "node_modules"));
    await run("npm", ["pack", "--pack-destination", folder], { cwd: source });
    const archive = (await readdir(folder)).find((name) => name.endsWith(".tgz"));
    const project = join(folder, "project");
    await mkdir(project);
    await writeFile(join(project, "package.json"), JSON.stringify({ name: "project", private: true }));
    const common = ["--ignore-scripts", "--prefer-offline", "--no-audit"];
    await run("npm", ["install", ...options, ...common, `../${archive}`], { cwd: project });
    return (await bytesIn(join(project, "node_modules"))) / MEGABYTE;
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function bytesIn(folder: string): Promise<number> {
  const entries = await readdir(folder, { withFileTypes: true, recursive: true });
  const files = entries.filter((entry) => entry.isFile());
  const sizes = await Promise.all(files.map(async ({ parentPath, name }) => (await stat(join(parentPath, name))).size));
  return sizes.reduce((all, size) => all + size, 0);
}
