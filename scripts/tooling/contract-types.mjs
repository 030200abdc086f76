// Writes `typechain-types` with the generator of Hardhat's TypeChain plugin. The plugin's own run is turned off: it
// follows the compiler only, and its folders depend on which contracts were compiled.
import { existsSync, rmSync } from "node:fs";
import { pathToFileURL } from "node:url";

import { inCheckout, pathsIn, readText, replaceFile } from "./checkout-files.mjs";
import { DEPLOYED_SOURCES, hashOf } from "./contract-sources.mjs";
import { artifactPaths } from "./test-artifacts.mjs";

const TYPES = "typechain-types";
/** Contains the hash of the artifacts from which the types were generated. */
const STAMP = `${TYPES}/.sources`;
const GENERATOR = "node_modules/@nomicfoundation/hardhat-typechain/dist/src/internal/generate-types.js";

const deployedArtifacts = () => pathsIn("deploy/compiled", ".json").filter((path) => path !== DEPLOYED_SOURCES);

/** Writes the types that the package contains: those of deploy/compiled. */
export const writeDeployedTypes = () => writeTypes([deployedArtifacts()]);

/** Adds the types of `artifacts`. Programs import linked libraries from the top of the folder, where the first pass puts them. */
export const writeAllTypes = () => writeTypes([deployedArtifacts(), artifactPaths("artifacts")]);

/** Returns whether the present types are those of `writeAllTypes`. */
export const hasAllTypes = () => existsSync(inCheckout(`${TYPES}/interfaces/index.ts`));

/** Generates into a folder of this process first, since another command may be importing the types. */
async function writeTypes(passes) {
  const stamp = hashOf(passes.flat().map(readText).join("\n"));
  if (readText(STAMP) === stamp) return;
  const { generateTypes } = await import(pathToFileURL(inCheckout(GENERATOR)).href);
  const draft = `cache/types-${process.pid}`;
  // The generator writes type-only namespaces with stray semicolons, which `erasableSyntaxOnly` takes for code.
  const settings = { outDir: inCheckout(draft), tsNocheck: true };
  try {
    for (const paths of passes) await generateTypes(inCheckout("."), settings, false, paths.map(inCheckout));
    const texts = new Map(pathsIn(draft, ".ts").map((path) => [path.replace(draft, TYPES), readText(path)]));
    for (const [path, text] of texts) if (readText(path) !== text) replaceFile(path, text);
    for (const path of pathsIn(TYPES, ".ts")) if (!texts.has(path)) rmSync(inCheckout(path), { force: true });
    replaceFile(STAMP, stamp);
  } finally {
    rmSync(inCheckout(draft), { recursive: true, force: true });
  }
}
