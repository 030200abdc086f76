// `npm run slither`: analyses the deployed contracts with Slither, and fails unless scripts/tooling/slither.json explains
// every finding, and has no explanation without a finding. Needs Python 3 with `venv`.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";

import solc from "solc";

import { pythonTool } from "./cached-tools.mjs";
import { inCheckout, readText, replaceFile } from "./checkout-files.mjs";
import { PROFILE } from "./compiler-settings.mjs";
import { deployedPaths, fileHashes } from "./contract-sources.mjs";

const PACKAGES = { "slither-analyzer": "0.11.6", "crytic-compile": "0.4.2" };
const EXPLANATIONS = "scripts/tooling/slither.json";
const WORK = "cache/slither";
/** This detector crashes on an array literal in `abi.encodePacked`. */
const CRASHING = "encode-packed-collision";
const NO_CODE = { object: "", sourceMap: "" };

function fail(problem) {
  console.error(`error: ${problem}`);
  process.exit(1);
}

/** Writes a build-info file of Hardhat without bytecode. Slither needs only syntax trees, which take seconds. */
function writeBuildInfo() {
  const { version, settings } = PROFILE.compilers[0];
  const contentOf = (path) => readText(path.startsWith("contracts/") ? path : `node_modules/${path}`);
  const sources = Object.keys(fileHashes(deployedPaths())).map((path) => [path, { content: contentOf(path) }]);
  const input = {
    language: "Solidity",
    sources: Object.fromEntries(sources),
    settings: { ...settings, outputSelection: { "*": { "": ["ast"], "*": ["abi"] } } },
  };
  const output = JSON.parse(solc.compile(JSON.stringify(input)));
  const problem = output.errors?.find(({ severity }) => severity === "error");
  if (problem !== undefined) fail(problem.formattedMessage);
  for (const contract of Object.values(output.contracts).flatMap(Object.values)) {
    contract.evm = { bytecode: NO_CODE, deployedBytecode: NO_CODE };
  }
  replaceFile(`${WORK}/build-info/contracts.json`, JSON.stringify({ solcVersion: version, input, output }));
}

/** Returns `Contract.function` or the like for an element of a finding. Unlike a line, it survives other changes. */
function placeOf({ type, name, type_specific_fields: { parent } = {} }) {
  if (type === "node" || parent?.type === "function") return placeOf(parent);
  return parent === undefined ? name : `${parent.name}.${name}`;
}

function findings() {
  const report = `${WORK}/report.json`;
  rmSync(inCheckout(report), { force: true });
  const build = ["--compile-force-framework", "hardhat", "--ignore-compile", "--hardhat-artifacts-directory", WORK];
  const { stderr } = spawnSync(
    pythonTool("slither", PACKAGES),
    [".", ...build, "--exclude", CRASHING, "--fail-none", "--json", report],
    {
      cwd: inCheckout("."),
      encoding: "utf8",
      maxBuffer: Infinity,
    },
  );
  const { success, error, results } = JSON.parse(readText(report) ?? "{}");
  // Slither skips a function that it cannot translate, and still reports success. Those of dependencies do not count.
  if (!success || /Impossible to generate IR for \S+ \(contracts\//.test(stderr))
    fail(`Slither could not analyse the contracts: ${error ?? stderr}`);
  return (results.detectors ?? [])
    .filter(({ elements }) => elements.some(({ source_mapping: at }) => at.filename_relative.startsWith("contracts/")))
    .map(({ check, impact, description, elements }) => ({ check, impact, description, place: placeOf(elements[0]) }));
}

writeBuildInfo();
const found = findings();
/** An explanation without `places` covers all findings of its detector, which is allowed only for the least severe. */
const explanations = JSON.parse(readText(EXPLANATIONS));
const covers = ({ check, places }, finding) =>
  check === finding.check &&
  (places?.includes(finding.place) ?? (finding.impact === "Informational" || check === "timestamp"));

const unexplained = found.filter((finding) => !explanations.some((explanation) => covers(explanation, finding)));
for (const { check, impact, place, description } of unexplained) {
  console.error(`${check} (${impact}) at ${place}: ${description}`);
}
const stale = explanations.flatMap(({ check, places = [undefined] }) =>
  places
    .filter((place) => !found.some((finding) => finding.check === check && (place ?? finding.place) === finding.place))
    .map((place) => `${check} at ${place ?? "any place"}`),
);
if (stale.length > 0) console.error(`Explained, but no longer found: ${stale.join(", ")}`);
if (unexplained.length + stale.length > 0) {
  fail(`${unexplained.length} findings are unexplained, ${stale.length} stale. Fix the code, or edit ${EXPLANATIONS}.`);
}
console.log(`Slither has ${found.length} findings, and ${EXPLANATIONS} explains all of them.`);
