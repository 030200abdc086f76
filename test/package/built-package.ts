/** The checkout as users install it: as a package file of its build, or from a git address. */
import { execFile } from "node:child_process";
import { createHash, hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";

import { scratchFolder } from "../base/runtime/scratch.js";

/** Has the newest tarball, named by the hash of its sources. Several files of tests need it, and npm compresses slowly. */
const CACHE = "cache/package";

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files: readonly string[];
}

/** Returns a hash of the names, modes and contents of these files, and of all files in these folders. */
function hashOf(tops: readonly string[]): string {
  const below = (top: string): string[] => readdirSync(top, { recursive: true, encoding: "utf8" });
  const paths = tops.flatMap((top) => (statSync(top).isFile() ? [top] : below(top).map((name) => join(top, name))));
  const all = createHash("sha256");
  for (const path of paths.toSorted()) {
    const stats = statSync(path);
    if (stats.isFile()) all.update(`${path} ${stats.mode} ${hash("sha256", readFileSync(path))}\n`);
  }
  return all.digest("hex");
}

/** Packs a copy without scripts, which would rebuild `dist` while other tests use it. */
async function pack(manifest: Manifest, tops: readonly string[], destination: string): Promise<void> {
  const copy = await scratchFolder();
  for (const top of tops) cpSync(top, join(copy, top), { recursive: true });
  writeFileSync(join(copy, "package.json"), JSON.stringify({ ...manifest, scripts: {} }));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name)));
  await promisify(execFile)("npm", ["pack", "--silent", "--pack-destination", destination], { cwd: copy, env });
}

/** Replaces the cached tarball. Other processes may be doing the same. */
function keep(tarball: string, cached: string): void {
  mkdirSync(CACHE, { recursive: true });
  cpSync(tarball, `${cached}.${process.pid}`);
  renameSync(`${cached}.${process.pid}`, cached);
  for (const name of readdirSync(CACHE))
    if (!name.startsWith(basename(cached))) rmSync(join(CACHE, name), { force: true });
}

/** Writes the tarball into a folder. @returns its path */
export async function packBuild(destination: string): Promise<string> {
  const manifest = JSON.parse(readFileSync("package.json", "utf8")) as Manifest;
  const listed = manifest.files
    .filter((pattern) => !pattern.startsWith("!"))
    .map((pattern) => pattern.replace(/\/.*/, ""));
  const tops = [...new Set([...listed, "LICENSE", "README.md", "package.json"])];
  const [tarball, cached] = [join(destination, `${manifest.name}-${manifest.version}.tgz`), join(CACHE, hashOf(tops))];
  if (existsSync(cached)) cpSync(cached, tarball);
  else {
    await pack(manifest, tops, destination);
    keep(tarball, cached);
  }
  return tarball;
}

/** Creates a repository with the current files of this checkout. @returns its address for npm */
export async function gitAddress(): Promise<string> {
  const folder = join(await scratchFolder(), "swarmkeep");
  const git = async (line: string, cwd: string) => (await promisify(execFile)("git", line.split(" "), { cwd })).stdout;
  const listed = await git("ls-files --cached --others --exclude-standard", ".");
  for (const name of listed.split("\n").filter((one) => existsSync(one))) cpSync(name, join(folder, name));
  await git("init -q", folder);
  await git("add -A", folder);
  await git("-c user.name=test -c user.email=test@example.com commit -qm test", folder);
  return `git+file://${folder}`;
}
