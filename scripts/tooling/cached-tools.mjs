// Installs pinned programs on demand into ~/.cache/swarmkeep-tests, once for all checkouts of a user.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

/** Returns the path of a program from PyPI. Needs Python 3 with `venv`. @param packages versions by name */
export function pythonTool(program, packages) {
  const folder = folderOf(program, packages);
  if (!existsSync(join(folder, "bin", program))) {
    run("python3", ["-m", "venv", folder]);
    run(join(folder, "bin", "pip"), ["install", "--quiet", "--disable-pip-version-check", ...pinned(packages, "==")]);
  }
  return join(folder, "bin", program);
}

/** Returns the path of a program from npm. @param packages versions by name */
export function npmTool(program, packages) {
  const folder = folderOf(program, packages);
  const path = join(folder, "node_modules", ".bin", program);
  if (!existsSync(path)) run("npm", ["install", "--prefix", folder, "--ignore-scripts", ...pinned(packages, "@")]);
  return path;
}

function folderOf(program, packages) {
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  return join(cache, "swarmkeep-tests", [program, ...Object.values(packages)].join("-"));
}

function pinned(packages, separator) {
  return Object.entries(packages).map((entry) => entry.join(separator));
}

function run(program, words) {
  const { status, error } = spawnSync(program, words, { stdio: ["ignore", "ignore", "inherit"] });
  if (status === 0) return;
  console.error(`error: ${program} ${error ? `cannot be started: ${error.message}` : `exited with ${status}`}`);
  process.exit(1);
}
