// Sources of the contracts, and hashes of everything that determines the compiler's output for them.
import { createHash } from "node:crypto";
import { posix } from "node:path";

import { pathsIn, readText } from "./checkout-files.mjs";
import { PROFILE, settingsOf } from "./compiler-settings.mjs";

export const hashOf = (text) => createHash("sha256").update(text).digest("hex");

/** Returns the paths of all contracts, including those that only tests deploy. */
export const contractPaths = () => pathsIn("contracts", ".sol").filter((path) => !path.endsWith(".t.sol"));

export const deployedPaths = () => contractPaths().filter((path) => !path.startsWith("contracts/test/"));

/** Returns the sources of the deployed contracts, in the order of their paths. */
export const deployedTexts = () => deployedPaths().map(readText);

/** Returns the hashes of the given sources and of all that they import, by path. A missing file counts as empty. */
export function fileHashes(paths) {
  const files = {};
  const add = (path) => {
    if (files[path] !== undefined) return;
    const text = readText(path.startsWith("contracts/") ? path : `node_modules/${path}`) ?? "";
    files[path] = hashOf(text);
    for (const [, target] of text.matchAll(/^\s*import\b[^;]*?["']([^"']+)["']/gm)) {
      add(target.startsWith(".") ? posix.join(posix.dirname(path), target) : target);
    }
  };
  for (const path of paths) add(path);
  return Object.fromEntries(Object.entries(files).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns one hash of the given sources, their imports, the compiler's version and its settings for them. */
export function stampOf(paths, profile = PROFILE) {
  const { solc } = JSON.parse(readText("package.json")).devDependencies;
  return hashOf(JSON.stringify([solc, paths.map((path) => settingsOf(path, profile)), fileHashes(paths)]));
}

export const DEPLOYED_SOURCES = "deploy/compiled/sources.json";

/** Returns the text of `DEPLOYED_SOURCES` for the present sources. */
export function deployedSources() {
  return `${JSON.stringify({ sources: stampOf(deployedPaths()), files: fileHashes(deployedPaths()) })}\n`;
}

/** Returns whether the sources of deploy/compiled are unchanged. A contract that was added beside them does not count. */
export function areDeployedCurrent() {
  const { sources, files = {} } = JSON.parse(readText(DEPLOYED_SOURCES) ?? "{}");
  return sources === stampOf(Object.keys(files).filter((path) => path.startsWith("contracts/")));
}
