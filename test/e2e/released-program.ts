/**
 * The program of a release, built from this repository's history. It runs with the packages of its own lock file. Its build
 * scripts use the tools of this checkout, which take a minute to install again, and compile no contract.
 */
import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rename, rm, symlink } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** The commit of Swarmkeep 0.2.0. */
const RELEASE = "566d53922af45c9b0dc95fa60ac69ce3c58078aa";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const TOOLS = join(ROOT, "node_modules");
/** The cache of `.ci/run`. */
const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");
/** Tools that the release's scripts name by their path. */
const NAMED_TOOLS = ["@nomicfoundation/hardhat-typechain", "@openzeppelin/contracts"];

/** False in a shallow clone, and in a copy without `.git`. */
export function isReleaseInHistory(): boolean {
  return spawnSync("git", ["-C", ROOT, "cat-file", "-e", `${RELEASE}^{tree}`]).status === 0;
}

/** Returns the path of the release's `swarmkeep`, which is built once on a machine. */
export async function releasedProgram(): Promise<string> {
  const folder = join(CACHE, `release-${RELEASE.slice(0, 8)}`);
  if (!existsSync(folder)) await buildInto(folder);
  return join(folder, "dist", "src", "cli", "main.js");
}

/** npm reports success if it cannot fetch an optional package, and the cache would keep that program for ever. */
async function expectPackages(folder: string): Promise<void> {
  const { packages } = JSON.parse(await readFile(join(folder, "package-lock.json"), "utf8")) as {
    packages: Record<string, { dev?: boolean; os?: string[] }>;
  };
  for (const [path, { dev, os }] of Object.entries(packages)) {
    if (!dev && !os && !existsSync(join(folder, path)))
      throw new Error(`npm has not installed ${path} of Swarmkeep 0.2.0`);
  }
}

/** The folder gets its name when the program is complete. From there, it finds no package of this checkout. */
async function buildInto(folder: string): Promise<void> {
  await mkdir(CACHE, { recursive: true });
  const draft = await mkdtemp(`${folder}-`);
  const cwd = join(draft, "release");
  // Without the variables with which npm and the test runner refer to this checkout.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(npm_|INIT_CWD|NODE_(ENV|OPTIONS|PATH|COMPILE_CACHE)$)/.test(name),
    ),
  );
  const run = (file: string, ...words: string[]): Promise<unknown> => promisify(execFile)(file, words, { cwd, env });
  try {
    await mkdir(cwd);
    await run("git", "-C", ROOT, "archive", `--output=${join(draft, "release.tar")}`, RELEASE);
    await run("tar", "-xf", join(draft, "release.tar"));
    await run("npm", "ci", "--omit=dev", "--ignore-scripts", "--prefer-offline");
    await expectPackages(cwd);
    await symlink(TOOLS, join(draft, "node_modules"));
    const links = NAMED_TOOLS.filter((name) => !existsSync(join(cwd, "node_modules", name, "package.json")));
    for (const name of links) {
      await rm(join(cwd, "node_modules", name), { recursive: true, force: true });
      await mkdir(dirname(join(cwd, "node_modules", name)), { recursive: true });
      await symlink(join(TOOLS, name), join(cwd, "node_modules", name));
    }
    await run(process.execPath, "scripts/contracts.mjs");
    await run(join(TOOLS, ".bin", "tsc"), "-p", "tsconfig.build.json", "--noCheck", "--declaration", "false");
    await run(join(TOOLS, ".bin", "vite"), "build", "--config", "scripts/bundle.config.ts");
    for (const name of links) await rm(join(cwd, "node_modules", name));
    await rename(cwd, folder);
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error;
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}
