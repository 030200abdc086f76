// Generates the files that programs need from the contracts: `deploy/compiled`, with the contracts of a mesh,
// `src/ledger/error-notices.ts`, with the notices of their errors, and `src/ledger/moves/code-prints.ts`, with the
// fingerprints of their code. All are in the repository: this pins the deployed
// code, and programs are built without the Solidity compiler, which takes minutes.
//
//   node scripts/tooling/contracts.mjs           writes types for programs, from deploy/compiled; compiles if sources have changed
//   node scripts/tooling/contracts.mjs --tests   writes artifacts and types for tests, from their archive; compiles likewise
//   node scripts/tooling/contracts.mjs --all     compiles everything, contracts of tests too, and updates the generated files
//   node scripts/tooling/contracts.mjs --check   compiles everything into cache/check, and fails if a generated file differs
import { spawnSync } from "node:child_process";

import { inCheckout, readText, replaceFile } from "./checkout-files.mjs";
import { OUTPUTS, archivedOutputs, compiledOutputs, writeOutputs } from "./compiler-output.mjs";
import { SOLC_CACHE } from "./compiler-settings.mjs";
import { DEPLOYED_SOURCES, areDeployedCurrent, deployedSources } from "./contract-sources.mjs";
import { hasAllTypes, writeAllTypes, writeDeployedTypes } from "./contract-types.mjs";
import { ARCHIVE, archivedText, artifactPaths, compiledText, unpackArchive, writeArchive } from "./test-artifacts.mjs";

/** Contracts of a mesh with their linked libraries, and the account of `swarmkeep/keys`. */
const DEPLOYED = [
  "AnonymousCredentials",
  "AttestationLog",
  "CeremonyJudge",
  "CustodyAccount",
  "Ed25519",
  "FleetRegistry",
  "Generations",
  "GroupKeys",
  "KeyCeremony",
  "KeyDirectory",
  "Measurement",
  "Recovery",
  "Reputation",
  "RevocationList",
  "RewardPool",
  "Rotation",
  "ShardMap",
  "TrustAnchor",
  "ValidatorRegistry",
];
const mode = process.argv[2] ?? "";
/** The path for --check must match scripts/tooling/check.config.ts. */
const ARTIFACTS = mode === "--check" ? "cache/check/artifacts" : "artifacts";

function artifactOf(name) {
  const file = artifactPaths(ARTIFACTS).find((path) => path.endsWith(`/${name}.sol/${name}.json`));
  const { contractName, sourceName, abi, bytecode, linkReferences } = JSON.parse(readText(file));
  return { contractName, sourceName, abi, bytecode, linkReferences };
}

/** Returns path and text of each generated file. */
async function generatedFiles() {
  // Imported here, because installations without development dependencies lack the formatter.
  const { NOTICES, errorNotices } = await import("./error-notices.mjs");
  const { PRINTS, codePrints } = await import("./code-prints.mjs");
  const prints = await codePrints((name) => artifactOf(name).bytecode);
  const files = DEPLOYED.map((name) => [`deploy/compiled/${name}.json`, `${JSON.stringify(artifactOf(name))}\n`]);
  return [...files, [PRINTS, prints], [NOTICES, await errorNotices()], [DEPLOYED_SOURCES, deployedSources()]];
}

function compile(options, env = {}) {
  const words = [inCheckout("node_modules/hardhat/dist/src/cli.js"), "build", "--quiet", "--no-typechain", ...options];
  const { status } = spawnSync(process.execPath, words, { stdio: "inherit", env: { ...process.env, ...env } });
  // Hardhat has printed the error.
  if (status !== 0) process.exit(status ?? 1);
}

/**
 * Bypasses Hardhat's cache of single files: the metadata in the bytecode names the packages that any file of the same
 * run imports, so a run with fewer files may give other code. Whole runs are cached instead (hardhat/output-cache.ts).
 */
function compileAll(options) {
  compile(["--force", ...options], { SWARMKEEP_SOLC_CACHE: SOLC_CACHE });
}

/** Returns path and text of each generated file that differs from the compiler's output. */
async function differingFiles() {
  return (await generatedFiles()).filter(([path, text]) => readText(path) !== text);
}

async function check() {
  compileAll(["--config", "scripts/tooling/check.config.ts"]);
  const stale = (await differingFiles()).map(([path]) => path);
  if (compiledText(ARTIFACTS) !== archivedText()) stale.push(ARCHIVE);
  if (compiledOutputs(ARTIFACTS) !== archivedOutputs()) stale.push(OUTPUTS);
  if (stale.length === 0) return;
  process.stderr.write(
    `error: files differ from the contracts' sources: ${stale.join(", ")}. Run \`npm run contracts\` and commit it.\n`,
  );
  process.exitCode = 1;
}

async function update() {
  compileAll([]);
  for (const [path, text] of await differingFiles()) replaceFile(path, text);
  const archive = compiledText(ARTIFACTS);
  if (archive !== archivedText()) writeArchive(archive);
  const outputs = compiledOutputs(ARTIFACTS);
  if (outputs !== archivedOutputs()) writeOutputs(outputs);
  await writeAllTypes();
}

async function unpack() {
  const { changed } = unpackArchive();
  if (mode === "--tests" && changed.length > 0) compile(changed);
  await writeAllTypes();
}

if (mode === "--check") await check();
else if (mode === "--all" || !areDeployedCurrent()) await update();
else if (mode === "--tests" || hasAllTypes()) await unpack();
else await writeDeployedTypes();
