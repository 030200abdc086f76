// The compiled contracts that tests deploy, in one committed archive, so that tests need no compiler until a contract
// changes. The archive lacks the compiler's whole output, which tests in Solidity and stack traces need.
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";

import { contractSources } from "./contract-sources.mjs";

export const ARCHIVE = "test/contracts/fixtures/artifacts.json.br";

/** @param artifacts folder to which the compiler has written */
export function artifactPaths(artifacts) {
  const folder = join(artifacts, "contracts");
  return readdirSync(folder, { recursive: true })
    .map((name) => name.split(sep).join("/"))
    .filter((name) => name.endsWith(".json"))
    .toSorted()
    .map((name) => join(process.cwd(), folder, name));
}

/** Returns the archive's text for the artifacts that the compiler wrote. */
export function compiledText(folder) {
  const artifacts = artifactPaths(folder).map((path) => {
    // These depend on which other files were compiled in the same run.
    return { ...JSON.parse(readFileSync(path, "utf8")), buildInfoId: undefined, immutableReferences: undefined };
  });
  return JSON.stringify({ sources: contractSources(), artifacts });
}

export function archivedText() {
  return existsSync(ARCHIVE) ? brotliDecompressSync(readFileSync(ARCHIVE)).toString() : "{}";
}

export function writeArchive(text) {
  writeFileSync(ARCHIVE, brotliCompressSync(text));
}

/** Replaces the artifacts by the archive's, and returns their paths; undefined if it is not of the present sources. */
export function unpackArchive() {
  const { sources, artifacts } = JSON.parse(archivedText());
  if (sources !== contractSources()) return undefined;
  rmSync("artifacts", { recursive: true, force: true });
  return artifacts.map((artifact) => {
    const path = join(process.cwd(), "artifacts", artifact.sourceName, `${artifact.contractName}.json`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, JSON.stringify(artifact));
    return path;
  });
}
