// The artifacts of all contracts in one committed archive, so that tests and scripts need no compiler until a contract
// changes. Unlike the compiler's whole output (compiler-output.mjs), it stays valid for the other contracts then.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { posix } from "node:path";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";

import { inCheckout, pathsIn, readText, replaceFile } from "./checkout-files.mjs";
import { contractPaths, stampOf } from "./contract-sources.mjs";

export const ARCHIVE = "test/contracts/fixtures/artifacts.json.br";

/** @param folder folder to which the compiler has written */
export function artifactPaths(folder) {
  return pathsIn(`${folder}/contracts`, ".json").filter((path) => !path.includes(".t.sol/"));
}

/** Reads an artifact without the fields that depend on which other files were compiled in the same run. */
function readArtifact(path) {
  return { ...JSON.parse(readText(path) ?? "{}"), buildInfoId: undefined, immutableReferences: undefined };
}

/** Returns the archive's text for the artifacts that the compiler wrote. */
export function compiledText(folder) {
  const stamps = Object.fromEntries(contractPaths().map((path) => [path, stampOf([path])]));
  return JSON.stringify({ stamps, artifacts: artifactPaths(folder).map(readArtifact) });
}

export function archivedText() {
  return existsSync(inCheckout(ARCHIVE)) ? brotliDecompressSync(readFileSync(inCheckout(ARCHIVE))).toString() : "{}";
}

export function writeArchive(text) {
  replaceFile(ARCHIVE, brotliCompressSync(text));
}

/**
 * Writes the archived artifacts of all unchanged contracts to `artifacts`, and removes those of deleted contracts.
 * Equal artifacts from the compiler stay, since they refer to its whole output.
 * @param [profile] Hardhat's build profile, by default that of compiler-settings.mjs
 * @returns the paths of the contracts that need the compiler, and of the others
 */
export function unpackArchive(profile) {
  const { stamps = {}, artifacts = [] } = JSON.parse(archivedText());
  const changed = contractPaths().filter((path) => stamps[path] !== stampOf([path], profile));
  const unchanged = contractPaths().filter((path) => !changed.includes(path));
  const wanted = new Map(
    artifacts
      .filter(({ sourceName }) => unchanged.includes(sourceName))
      .map((artifact) => [`artifacts/${artifact.sourceName}/${artifact.contractName}.json`, JSON.stringify(artifact)]),
  );
  for (const path of new Set([...wanted.keys(), ...artifactPaths("artifacts")])) {
    const source = posix.relative("artifacts", posix.dirname(path));
    if (changed.includes(source) || JSON.stringify(readArtifact(path)) === wanted.get(path)) continue;
    // Hardhat's cache would take the new artifact for its own last output, unless a file of that output is missing.
    rmSync(inCheckout(`artifacts/${source}/artifacts.d.ts`), { force: true });
    if (wanted.has(path)) replaceFile(path, wanted.get(path));
    else rmSync(inCheckout(path), { force: true });
  }
  return { changed, unchanged };
}
