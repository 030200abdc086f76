// Files of the checkout, by paths that are relative to its root and have forward slashes. Hardhat also runs in subfolders.
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

export const inCheckout = (path) => resolve(ROOT, path);

/** Reads a text with LF line endings, which checkouts on Windows replace. Returns undefined if the file is missing. */
export function readText(path) {
  return existsSync(inCheckout(path)) ? readFileSync(inCheckout(path), "utf8").replaceAll("\r\n", "\n") : undefined;
}

/** Returns the sorted paths below a folder that have the given ending. */
export function pathsIn(folder, ending) {
  if (!existsSync(inCheckout(folder))) return [];
  return readdirSync(inCheckout(folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(ending))
    .map((name) => `${folder}/${name.split(sep).join("/")}`)
    .toSorted();
}

/** Replaces a file in one step, so that a command that runs at the same time never reads a part of it. */
export function replaceFile(path, content) {
  const temporary = inCheckout(`cache/replacement-${process.pid}`);
  for (const file of [temporary, inCheckout(path)]) mkdirSync(dirname(file), { recursive: true });
  writeFileSync(temporary, content);
  renameSync(temporary, inCheckout(path));
}
