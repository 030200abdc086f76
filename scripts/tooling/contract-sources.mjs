// Sources of the compiled contracts, as hashes of all files that determine the compiler's output.
import { createHash } from "node:crypto";
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join, posix, sep } from "node:path";

/** Contains the hash of the sources from which `artifacts` and the types beside this file were compiled. */
const COMPILED = join("typechain-types", ".compiled");

/** Deployed contracts, without those of tests. */
const DEPLOYED = { folder: "contracts", without: "test/" };

function pathsIn({ folder, without }) {
  return readdirSync(folder, { recursive: true })
    .map((name) => name.split(sep).join("/"))
    .filter((name) => name.endsWith(".sol") && (without === undefined || !name.startsWith(without)))
    .toSorted()
    .map((name) => `${folder}/${name}`);
}

/** Reads a text with LF line endings, which checkouts on Windows replace. */
export function readText(path) {
  return readFileSync(path, "utf8").replaceAll("\r\n", "\n");
}

function hashOf(folders) {
  const { devDependencies: versions } = JSON.parse(readFileSync("package.json", "utf8"));
  const hash = createHash("sha256").update(`${versions.solc} ${versions["@openzeppelin/contracts"]}\n`);
  for (const path of [...folders.flatMap(pathsIn), "hardhat.config.ts"]) hash.update(`${path}\n${readText(path)}`);
  return hash.digest("hex");
}

/** Returns the sources of the deployed contracts, in the order of their paths. */
export function deployedTexts() {
  return pathsIn(DEPLOYED).map(readText);
}

/** Returns the hash of the sources of the deployed contracts. */
export function deployedSources() {
  return hashOf([DEPLOYED]);
}

/** Returns the hash of the sources of all contracts that tests deploy. */
export function contractSources() {
  return hashOf([{ folder: "contracts" }]);
}

/** Returns the hash of each source of the deployed contracts, including those of imported packages, by its path. */
export function deployedFiles() {
  const files = {};
  const add = (path) => {
    if (files[path] !== undefined) return;
    const text = readText(path.startsWith("@") ? join("node_modules", path) : path);
    files[path] = createHash("sha256").update(text).digest("hex");
    for (const [, target] of text.matchAll(/^import [^;]*?"([^"]+)";/gm)) {
      add(target.startsWith(".") ? posix.join(posix.dirname(path), target) : target);
    }
  };
  for (const path of pathsIn(DEPLOYED)) add(path);
  return Object.fromEntries(Object.entries(files).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns whether artifacts and types of all contracts, including those of tests, match the sources. */
export function areCompiled() {
  return existsSync("artifacts") && existsSync(COMPILED) && readFileSync(COMPILED, "utf8") === allSources();
}

/** Records the sources after the compiler has run. */
export function markCompiled() {
  writeFileSync(COMPILED, allSources());
}

function allSources() {
  return hashOf([{ folder: "contracts" }, { folder: "test/contracts" }]);
}
