/** Files and programs of the build. */
import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

export const CHECKOUT: string = fileURLToPath(new URL("../../../", import.meta.url));
/** Downloads and compiled programs, which later builds reuse. */
export const CACHE: string = join(CHECKOUT, "cache", "packages");

/** A failure whose message has the remedy, and which needs no stack trace. */
export class BuildError extends Error {}

export function readSource(path: string): string {
  return readFileSync(join(CHECKOUT, path), "utf8");
}

/** Returns the time of the checkout's commit, which is the date of all files and manual pages in the packages. */
export function commitTime(): Date {
  return new Date(1000 * Number(output("git", ["log", "-1", "--no-show-signature", "--format=%ct"])));
}

export function write(path: string, content: string | Uint8Array, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  chmodSync(path, mode);
}

/** Returns the files in a folder and below it, relative to it. */
export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .toSorted();
}

/** Copies a file, with a mode that depends neither on the umask nor on its publisher. */
export function copy(from: string, to: string, mode = 0o644): void {
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
  chmodSync(to, mode);
}

export function copyFolder(from: string, to: string, isWanted: (file: string) => boolean = () => true): void {
  for (const file of filesIn(from).filter(isWanted)) copy(join(from, file), join(to, file));
}

export function bytesIn(folder: string): number {
  return filesIn(folder).reduce((sum, file) => sum + statSync(join(folder, file)).size, 0);
}

/** Runs a program and returns its standard output. */
export function output(program: string, words: readonly string[], cwd = CHECKOUT, variables = {}): string {
  try {
    const env = { ...process.env, ...variables };
    return execFileSync(program, words, { cwd, env, encoding: "utf8", maxBuffer: 2 ** 26, stdio: "pipe" });
  } catch (error) {
    const { code, stdout, stderr } = error as { code?: string; stdout?: string; stderr?: string };
    if (code === "ENOENT") throw new BuildError(`${program} is not on the PATH: see docs/begin/install.md`);
    throw new BuildError(`\`${program} ${words.slice(0, 4).join(" ")}\` failed:\n${stderr || stdout}`);
  }
}
