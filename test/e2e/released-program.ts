/** The programs of released versions, built from this repository's history. Each runs with the packages of its own lock file. */
import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rename, rm, symlink } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { PACKAGE_FOLDER } from "../../src/base/runtime/package-folder.js";

export interface ReleasedVersion {
  readonly version: string;
  readonly commit: string;
  /** The names of its configurations of vite. */
  readonly bundles: readonly string[];
}

/** The newest release, beside which this version has to work. */
export const LAST_RELEASE: ReleasedVersion = {
  version: "0.7.0",
  commit: "bdd32f0161de5f027aafd13eb0a788cdc647e1b1",
  bundles: ["bundle", "program"],
};

/** The last release whose agent runs on 32-bit ARM. Such devices still renew. */
export const ARM_RELEASE: ReleasedVersion = {
  version: "0.6.0",
  commit: "5ae0ce274afbef04b7b747a88743f53daeaa3105",
  bundles: ["bundle", "program"],
};

const ROOT = fileURLToPath(PACKAGE_FOLDER);
const TOOLS = join(ROOT, "node_modules");
/** The cache of `.ci/run`. */
const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");
/** Tools that the build scripts name by their path. */
const NAMED_TOOLS = ["@nomicfoundation/hardhat-typechain", "@openzeppelin/contracts"];
const INSTALL = ["ci", "--ignore-scripts", "--prefer-offline", "--omit=dev"];
const TRANSPILE = ["-p", "tsconfig.build.json", "--noCheck", "--declaration", "false"];

/** False in a shallow clone, and in a copy without `.git`. */
export function isInHistory({ commit }: ReleasedVersion): boolean {
  return spawnSync("git", ["-C", ROOT, "cat-file", "-e", `${commit}^{tree}`]).status === 0;
}

/** Returns the path of a version's `swarmkeep`, which is built once on a machine. */
export async function releasedProgram(released: ReleasedVersion): Promise<string> {
  const folder = await built("release", released, (sources) => buildWithBorrowedTools(sources, released.bundles));
  return join(folder, "dist", "src", "cli", "main.js");
}

/** Returns the path of a version's `swarmkeep-lite`, which is built once on a machine. */
export async function releasedSmallAgent(released: ReleasedVersion): Promise<string> {
  const folder = await built("release-lite", released, async (sources) => {
    await runIn(sources, "cmake", "-S", "embedded", "-B", "build");
    await runIn(sources, "cmake", "--build", "build", "--parallel", "2", "--target", "swarmkeep-lite");
    return join(sources, "build");
  });
  return join(folder, "swarmkeep-lite");
}

/**
 * Returns a folder in the cache, which gets its name when the program is complete. From there, it finds no package of
 * this checkout.
 * @param build gets the unpacked sources, and returns the folder to keep
 */
async function built(
  name: string,
  { commit }: ReleasedVersion,
  build: (sources: string) => Promise<string>,
): Promise<string> {
  const folder = join(CACHE, `${name}-${commit.slice(0, 8)}`);
  if (existsSync(folder)) return folder;
  await mkdir(CACHE, { recursive: true });
  const draft = await mkdtemp(`${folder}-`);
  const [archive, sources] = [join(draft, "release.tar"), join(draft, "release")];
  try {
    await mkdir(sources);
    await runIn(ROOT, "git", "archive", `--output=${archive}`, commit);
    await runIn(sources, "tar", "-xf", archive);
    await rename(await build(sources), folder);
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error;
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  return folder;
}

/** Builds with the tools of this checkout, which take a minute to install again, and compiles no contract. */
async function buildWithBorrowedTools(folder: string, bundles: readonly string[]): Promise<string> {
  const installed = (name: string): string => join(folder, "node_modules", name);
  await install(folder);
  await symlink(TOOLS, join(dirname(folder), "node_modules"));
  const links = NAMED_TOOLS.filter((name) => !existsSync(join(installed(name), "package.json")));
  for (const name of links) {
    await rm(installed(name), { recursive: true, force: true });
    await mkdir(dirname(installed(name)), { recursive: true });
    await symlink(join(TOOLS, name), installed(name));
  }
  await runIn(folder, process.execPath, "scripts/tooling/contracts.mjs");
  await runIn(folder, join(TOOLS, ".bin", "tsc"), ...TRANSPILE);
  for (const name of bundles)
    await runIn(folder, join(TOOLS, ".bin", "vite"), "build", "--config", `scripts/tooling/${name}.config.ts`);
  for (const name of links) await rm(installed(name));
  return folder;
}

/** npm reports success if it cannot fetch an optional package, and the cache would keep that program for ever. */
async function install(folder: string): Promise<void> {
  await runIn(folder, "npm", ...INSTALL);
  const { packages } = JSON.parse(await readFile(join(folder, "package-lock.json"), "utf8")) as {
    packages: Record<string, { dev?: boolean; os?: string[] }>;
  };
  for (const [path, { dev, os }] of Object.entries(packages)) {
    if (!dev && !os && !existsSync(join(folder, path))) throw new Error(`npm has not installed ${path} in ${folder}`);
  }
}

/** Runs a program without the variables with which npm and the test runner refer to this checkout. */
async function runIn(cwd: string, file: string, ...words: string[]): Promise<void> {
  const variables = Object.entries(process.env).filter(
    ([name]) => !/^(npm_|INIT_CWD|NODE_(ENV|OPTIONS|PATH|COMPILE_CACHE)$)/.test(name),
  );
  await promisify(execFile)(file, words, { cwd, env: Object.fromEntries(variables) });
}
