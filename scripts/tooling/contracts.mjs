// Generates the files that programs need from the contracts: `deploy/compiled`, with the contracts of a mesh, and
// `src/base/ledger/error-notices.ts`, with the notices of their errors. Both are in the repository: this pins the deployed
// code, and programs are built without the Solidity compiler, which takes two minutes.
//
//   node scripts/tooling/contracts.mjs           writes types for programs, from deploy/compiled; compiles if sources have changed
//   node scripts/tooling/contracts.mjs --tests   writes artifacts and types for tests, from their archive; compiles likewise
//   node scripts/tooling/contracts.mjs --all     compiles everything, contracts of tests too, and updates the generated files
//   node scripts/tooling/contracts.mjs --check   compiles everything into cache/check, and fails if a generated file differs
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { pathToFileURL } from "node:url";

import {
  areCompiled,
  contractSources,
  deployedFiles,
  deployedSources,
  markCompiled,
  readText,
} from "./contract-sources.mjs";
import { ARCHIVE, archivedText, artifactPaths, compiledText, unpackArchive, writeArchive } from "./test-artifacts.mjs";

const COMPILED = "deploy/compiled";
const TYPES = "typechain-types";
const STAMP = join(TYPES, ".sources");
/** Written with the types of the contracts that tests deploy. */
const STAMP_OF_TESTS = join(TYPES, ".sources-of-tests");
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
/** The first one is that of scripts/tooling/check.config.ts. */
const ARTIFACTS = mode === "--check" ? "cache/check/artifacts" : "artifacts";

function artifactOf(name) {
  const folder = join(ARTIFACTS, "contracts");
  const file = readdirSync(folder, { recursive: true }).find((path) => path.endsWith(`${name}.sol${sep}${name}.json`));
  const { contractName, sourceName, abi, bytecode, linkReferences } = JSON.parse(
    readFileSync(join(folder, file), "utf8"),
  );
  return { contractName, sourceName, abi, bytecode, linkReferences };
}

/** Returns path and text of each generated file. */
async function generatedFiles(sources) {
  // Imported here, because installations without development dependencies lack the formatter.
  const { NOTICES, errorNotices } = await import("./error-notices.mjs");
  const files = DEPLOYED.map((name) => [join(COMPILED, `${name}.json`), `${JSON.stringify(artifactOf(name))}\n`]);
  return [
    ...files,
    [NOTICES, await errorNotices()],
    [join(COMPILED, "sources.json"), `${JSON.stringify({ sources, files: deployedFiles() })}\n`],
  ];
}

const hasStamp = (path, hash) => existsSync(path) && readFileSync(path, "utf8") === hash;

function isCurrent(sources) {
  const path = join(COMPILED, "sources.json");
  return existsSync(path) && JSON.parse(readFileSync(path, "utf8")).sources === sources;
}

/**
 * Writes the same types as the compiler's plugin, without the compiler.
 * @param artifacts paths of all artifacts, for tests. Programs import the types of linked libraries from the top of the
 * folder, where only the first pass puts them.
 */
async function writeTypes(artifacts) {
  const plugin = pathToFileURL(
    join("node_modules/@nomicfoundation/hardhat-typechain/dist/src/internal/generate-types.js"),
  );
  const { generateTypes } = await import(plugin.href);
  const generate = (paths) => generateTypes(process.cwd(), { outDir: `./${TYPES}`, tsNocheck: true }, false, paths);
  rmSync(TYPES, { recursive: true, force: true });
  await generate(DEPLOYED.map((name) => join(process.cwd(), COMPILED, `${name}.json`)));
  if (artifacts !== undefined) {
    await generate(artifacts);
    writeFileSync(STAMP_OF_TESTS, contractSources());
  }
  writeFileSync(STAMP, sources);
}

function compile(options = [], env = process.env) {
  execFileSync("hardhat", [...options, "build", "--quiet", "--no-typechain"], { stdio: "inherit", env });
}

/** Returns path and text of each generated file that differs from the compiler's output. */
async function differingFiles() {
  return (await generatedFiles(sources)).filter(([path, text]) => !existsSync(path) || readText(path) !== text);
}

async function check() {
  const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --require ./scripts/tooling/solc-calls.cjs`;
  compile(["--config", "scripts/tooling/check.config.ts"], { ...process.env, NODE_OPTIONS });
  const stale = (await differingFiles()).map(([path]) => path);
  if (compiledText(ARTIFACTS) !== archivedText()) stale.push(ARCHIVE);
  if (stale.length === 0) return;
  process.stderr.write(
    `error: files differ from the contracts' sources: ${stale.join(", ")}. Run \`npm run contracts\` and commit it.\n`,
  );
  process.exitCode = 1;
}

async function update() {
  const compiles = !areCompiled();
  if (compiles) compile();
  const differing = await differingFiles();
  mkdirSync(COMPILED, { recursive: true });
  for (const [path, text] of differing) writeFileSync(path, text);
  const archive = compiledText(ARTIFACTS);
  if (archive !== archivedText()) writeArchive(archive);
  if (compiles) {
    await writeTypes(artifactPaths(ARTIFACTS));
    markCompiled();
  }
}

const sources = deployedSources();
const unpacked = mode === "--tests" && isCurrent(sources) && !areCompiled() ? unpackArchive() : undefined;
if (mode === "--check") await check();
else if (mode === "" && isCurrent(sources)) {
  if (!hasStamp(STAMP, sources)) await writeTypes();
} else if (unpacked === undefined) await update();
else if (!hasStamp(STAMP_OF_TESTS, contractSources())) await writeTypes(unpacked);
