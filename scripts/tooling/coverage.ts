/**
 * `npm run coverage`: writes reports on TypeScript and contracts to coverage/.
 * docs/internals/writing-tests.md has its forms.
 */
import { spawnSync } from "node:child_process";
import { existsSync, renameSync, rmSync } from "node:fs";

import { SOLC_CACHE } from "./compiler-settings.mjs";

const remove = (path: string): void => rmSync(path, { recursive: true, force: true });

function node(...words: string[]): boolean {
  const env = { ...process.env, SWARMKEEP_SOLC_CACHE: SOLC_CACHE };
  return spawnSync(process.execPath, words, { stdio: "inherit", env }).status === 0;
}

/** @param selection arguments of Mocha; without any, `npm test` is measured */
function typescript(folder: string, selection: string[]): boolean {
  const sources = ["--all", "--src=src", "--include=src/**", "--exclude=**/*.d.ts"];
  const reports = ["--reporter=text-summary", "--reporter=html", "--reporter=lcovonly", `--reports-dir=${folder}`];
  const tests = selection.length === 0 ? ["npm", "test"] : ["npx", "mocha", ...selection];
  const hasPassed = node("node_modules/c8/bin/c8.js", "--merge-async", ...sources, ...reports, ...tests);
  remove(`${folder}/tmp`);
  return hasPassed;
}

/** @param selection arguments of `hardhat test` */
function contracts(folder: string, selection: string[]): boolean {
  // Hardhat has no setting for the paths of its report.
  const [html, lcov] = ["coverage/html", "coverage/lcov.info"];
  remove(html);
  const hardhat = ["node_modules/hardhat/dist/src/cli.js", "--config", "scripts/tooling/coverage.config.ts"];
  const hasPassed = node(...hardhat, "--coverage", "test", ...selection);
  if (!existsSync(html)) return false;
  renameSync(html, folder);
  renameSync(lcov, `${folder}/lcov.info`);
  remove("coverage/data");
  if (!hasPassed) {
    console.log("Tests of gas, size and bytecode fail on instrumented code. `npx hardhat test` judges the real code.");
  }
  return true;
}

const [wanted, ...selection] = process.argv.slice(2);
const chosen = Object.entries({ typescript, contracts }).filter(([name]) => name === (wanted ?? name));
if (chosen.length === 0) {
  console.error(`error: there is no report "${wanted}": name typescript or contracts, or nothing for both`);
  process.exit(2);
}
if (!node("scripts/tooling/contracts.mjs", "--tests")) process.exit(1);
for (const [name, measure] of chosen) {
  const folder = `coverage/${name}`;
  remove(folder);
  if (!measure(folder, selection)) process.exitCode = 1;
  if (existsSync(`${folder}/index.html`)) console.log(`The report is in ${folder}/index.html.`);
}
