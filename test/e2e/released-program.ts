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
  /** The version that `mesh status` shows for its validators. */
  readonly shownAs: string;
  /** Installs and builds the unpacked sources in a folder. */
  build(folder: string): Promise<void>;
}

/** Newest first. */
export const RELEASED_VERSIONS: readonly [ReleasedVersion, ...ReleasedVersion[]] = [
  {
    version: "0.7.0",
    commit: "bdd32f0161de5f027aafd13eb0a788cdc647e1b1",
    shownAs: "0.7.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts/tooling", ["bundle", "program"]),
  },
  {
    version: "0.6.0",
    commit: "5ae0ce274afbef04b7b747a88743f53daeaa3105",
    shownAs: "0.6.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts/tooling", ["bundle", "program"]),
  },
  {
    version: "0.5.0",
    commit: "289f16ea60f4c3ba1a9e640a5144ba6fb3e3d59c",
    shownAs: "0.5.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts/tooling"),
  },
  {
    version: "0.4.0",
    commit: "b5e9ad85a17d3c166b1088a9dfb5af1ca89a5f06",
    shownAs: "0.4.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts/tooling"),
  },
  {
    version: "0.3.0",
    commit: "fcb7ac4119c979921d2fb0f9b4f30019b3bfe62d",
    shownAs: "<=0.3.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts"),
  },
  {
    version: "0.2.0",
    commit: "566d53922af45c9b0dc95fa60ac69ce3c58078aa",
    shownAs: "<=0.3.0",
    build: (folder) => buildWithBorrowedTools(folder, "scripts"),
  },
  { version: "0.1.0", commit: "2da8fb20ca1cb7837066e29ab86f0d2f4358472d", shownAs: "<=0.3.0", build: buildWithHardhat },
];

const ROOT = fileURLToPath(PACKAGE_FOLDER);
const TOOLS = join(ROOT, "node_modules");
/** The cache of `.ci/run`. */
const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");
/** Tools that the build scripts name by their path. */
const NAMED_TOOLS = ["@nomicfoundation/hardhat-typechain", "@openzeppelin/contracts"];
const INSTALL = ["ci", "--ignore-scripts", "--prefer-offline"];
const TRANSPILE = ["-p", "tsconfig.build.json", "--noCheck", "--declaration", "false"];

/** Returns a version by its number, by default the newest. @throws Error that lists the released versions */
export function releasedVersion(number = RELEASED_VERSIONS[0].version): ReleasedVersion {
  const found = RELEASED_VERSIONS.find(({ version }) => version === number);
  if (found !== undefined) return found;
  const numbers = RELEASED_VERSIONS.map(({ version }) => version).join(", ");
  throw new Error(`${JSON.stringify(number)} is not a released version: choose one of ${numbers}`);
}

/** False in a shallow clone, and in a copy without `.git`. */
export function isInHistory({ commit }: ReleasedVersion): boolean {
  return spawnSync("git", ["-C", ROOT, "cat-file", "-e", `${commit}^{tree}`]).status === 0;
}

/** Returns the path of a version's `swarmkeep`, which is built once on a machine. */
export async function releasedProgram(released: ReleasedVersion): Promise<string> {
  const folder = join(CACHE, `release-${released.commit.slice(0, 8)}`);
  if (!existsSync(folder)) await buildInto(folder, released);
  return join(folder, "dist", "src", "cli", "main.js");
}

/** The folder gets its name when the program is complete. From there, it finds no package of this checkout. */
async function buildInto(folder: string, released: ReleasedVersion): Promise<void> {
  await mkdir(CACHE, { recursive: true });
  const draft = await mkdtemp(`${folder}-`);
  const [archive, sources] = [join(draft, "release.tar"), join(draft, "release")];
  try {
    await mkdir(sources);
    await runIn(ROOT, "git", "archive", `--output=${archive}`, released.commit);
    await runIn(sources, "tar", "-xf", archive);
    await released.build(sources);
    await rename(sources, folder);
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error;
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/**
 * Builds with the tools of this checkout, which take a minute to install again, and compiles no contract.
 * @param scripts the folder of the version's build scripts
 * @param bundles the names of its configurations of vite
 */
async function buildWithBorrowedTools(folder: string, scripts: string, bundles = ["bundle"]): Promise<void> {
  const installed = (name: string): string => join(folder, "node_modules", name);
  await install(folder, "--omit=dev");
  await symlink(TOOLS, join(dirname(folder), "node_modules"));
  const links = NAMED_TOOLS.filter((name) => !existsSync(join(installed(name), "package.json")));
  for (const name of links) {
    await rm(installed(name), { recursive: true, force: true });
    await mkdir(dirname(installed(name)), { recursive: true });
    await symlink(join(TOOLS, name), installed(name));
  }
  await runIn(folder, process.execPath, `${scripts}/contracts.mjs`);
  await runIn(folder, join(TOOLS, ".bin", "tsc"), ...TRANSPILE);
  for (const name of bundles)
    await runIn(folder, join(TOOLS, ".bin", "vite"), "build", "--config", `${scripts}/${name}.config.ts`);
  for (const name of links) await rm(installed(name));
}

/** Builds a version that has no compiled contracts and deploys with Hardhat. The compiler takes minutes. */
async function buildWithHardhat(folder: string): Promise<void> {
  const tool = (name: string): string => join(folder, "node_modules", ".bin", name);
  await install(folder);
  await runIn(folder, process.execPath, tool("hardhat"), "build", "--quiet", "--no-tests");
  await runIn(folder, tool("tsc"), ...TRANSPILE);
}

/** npm reports success if it cannot fetch an optional package, and the cache would keep that program for ever. */
async function install(folder: string, ...options: string[]): Promise<void> {
  await runIn(folder, "npm", ...INSTALL, ...options);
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
