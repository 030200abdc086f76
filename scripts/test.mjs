// `npm test`: all files except the LONG ones, and one scenario of real processes; finishes within minutes.
// `npm run test:all`: everything. `npm run test:all -- --rest`: the tests that the last `npm test` omitted; totals and
// exit code include both runs.
// `npm test -- <files or options>` passes the arguments to the runner.
//
// There are three parallel runs. Scenarios of real processes mostly wait for blocks and have deadlines, so they have
// priority on the processor. The output of the contracts' tests is shown immediately, that of the others afterwards.
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, normalize, sep } from "node:path";

import { areCompiled } from "./contract-sources.mjs";
import { runWatched } from "./watched-process.mjs";

const SCENARIOS = join("test", "e2e", sep);
/** The scenario of `npm test`: a mesh from its founding to a device that authenticates. */
const FIRST_SCENARIO = join(SCENARIOS, "up.test.ts");
/** The longest scenario. It runs after the contracts' tests, in parallel with the others. */
const LONGEST = join(SCENARIOS, "rotation.test.ts");
/**
 * Scenarios whose meshes change their committee all the time. They run alone, when the shared meshes of the others have
 * stopped: once a rotation outlasts an epoch on busy cores, everything else slows down several times.
 */
const LAST = ["anonymous-credentials", "attested-validators", "start", "stored-mesh"].map((name) =>
  join(SCENARIOS, `${name}.test.ts`),
);
/** Files that take more than ten seconds of processor time, if other files test the same parts. */
const LONG = new Set(
  [
    "certificate/manifest.test.ts",
    "cli/fleet/fleet.test.ts",
    "cli/keys/explain.test.ts",
    "cli/keys/keys.test.ts",
    "cli/keys/killed-client.test.ts",
    "cli/keys/refusals.test.ts",
    "cli/mesh/mesh.test.ts",
    "cli/shards.test.ts",
    "cli/validator/validator.test.ts",
    "contracts/Adoption.test.ts",
    "contracts/AttestedDraw.test.ts",
    "contracts/BLS12381.test.ts",
    "contracts/CeremonyInvitations.test.ts",
    "contracts/KeyCeremony.gas.test.ts",
    "contracts/KeyCeremony.resharing.test.ts",
    "contracts/KeyCeremony.test.ts",
    "contracts/Recovery.test.ts",
    "contracts/Rotation.gas.test.ts",
    "credentials/device.test.ts",
    "credentials/key-keeper.test.ts",
    "crypto/decoders.test.ts",
    "custody/messages.test.ts",
    "device/commands.test.ts",
    "device/enrolment.test.ts",
    "device/round-trips.test.ts",
    "device/tpm.test.ts",
    "explorer/pages.test.ts",
    "explorer/scale.test.ts",
    "explorer/staged-pages.test.ts",
    "fuzz.test.ts",
    "ledger/block-ranges.test.ts",
    "operator/custody/catching-up.test.ts",
    "operator/custody/killed-custodian.test.ts",
    "operator/custody/killed-refresh.test.ts",
    "operator/custody/whole-key/whole-key.test.ts",
    "operator/fleets/killed-factory.test.ts",
    "package/install.test.ts",
    "protocol/ceremony/engine.test.ts",
    "protocol/ceremony/model.test.ts",
    "protocol/ceremony/resharing.test.ts",
    "protocol/sortition.test.ts",
    "validator/attestation/log-load.test.ts",
  ].map((path) => join("test", normalize(path))),
);
/** Lower priority of tests that are not scenarios: a third of a scenario's share if both are busy. */
const NICENESS = 5;
/** A run that prints nothing for this long is killed. Mocha's timeouts cannot end a test that blocks its process. */
const SILENCE_SECONDS = 1_200;
const EXIT_CHECK = join("test", "exit-check.ts");
/** Files and results of the last `npm test`. */
const RECORD = join("cache", "tests.json");

const given = process.argv.slice(2);
const mode = { "": "quick", "--all": "all", "--all --rest": "rest" }[given.join(" ")];

const start = (command, args, options) => runWatched(command, args, { silenceSeconds: SILENCE_SECONDS, ...options });
const hardhat = (args, options) => start("hardhat", ["test", ...args, "--no-compile"], options);
/** Runs some files; none for an empty list, for which the runner would run all. */
const mocha = (files, options) => (files.length === 0 ? undefined : hardhat(["mocha", ...files, EXIT_CHECK], options));
const compile = () => start("node", ["scripts/contracts.mjs", "--all"], { isShown: true, niceness: NICENESS });

if (mode === undefined) {
  if (!areCompiled()) await compile();
  const child = spawn("hardhat", ["test", ...given, "--no-compile"], { stdio: "inherit" });
  child.once("exit", (code) => process.exit(code ?? 1));
} else {
  process.exitCode = (await runAll()) ? 0 : 1;
}

/** Returns whether a test, or a fixture or measurement that it imports, imports Hardhat or types of contracts. */
function needsCompiler(path, seen = new Set()) {
  if (seen.has(path) || !existsSync(path)) return false;
  seen.add(path);
  const text = readFileSync(path, "utf8");
  if (/from "hardhat"|\/typechain-types\//.test(text)) return true;
  const fixtures = [...text.matchAll(/from "(\.[^"]+)\.js"/g)].map(([, name]) => join(dirname(path), `${name}.ts`));
  return fixtures.some((name) => !name.startsWith(join("src", sep)) && needsCompiler(name, seen));
}

async function runAll() {
  const record =
    mode === "rest" ? readRecord() : { files: [], totals: { passing: 0, pending: 0, failing: 0 }, isOk: true };
  // An interrupted run leaves no record.
  rmSync(RECORD, { force: true });
  const known = new Set(record.files);
  const files = readdirSync("test", { recursive: true })
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => join("test", name))
    .filter((path) => !known.has(path) && (mode !== "quick" || isQuick(path)))
    .toSorted();
  const scenarios = files.filter((path) => path.startsWith(SCENARIOS));
  const others = files.filter((path) => !path.startsWith(SCENARIOS));
  const onContracts = others.filter((path) => needsCompiler(path));

  const ended = [];
  // Compiling takes two minutes. Meanwhile `npm test` runs the tests that need no contracts. The other mode compiles
  // first, since some scenarios need the contracts.
  if (mode !== "quick" && !areCompiled()) ended.push(await compile());
  const first = async () => {
    const options = { niceness: NICENESS, isShown: true };
    if (!areCompiled()) ended.push(await compile());
    if (mode !== "quick") ended.push(await hardhat(["solidity"], options));
    ended.push(await mocha(onContracts, options));
    return mocha(scenarios.filter((path) => path === LONGEST));
  };
  const runs = await Promise.all([
    first(),
    mocha(
      others.filter((path) => !onContracts.includes(path)),
      { niceness: NICENESS },
    ),
    mocha(scenarios.filter((path) => path !== LONGEST && !LAST.includes(path))),
  ]);
  runs.push(await mocha(scenarios.filter((path) => LAST.includes(path))));
  const outcomes = [...ended, ...runs].filter((run) => run !== undefined);
  for (const { text, isShown } of outcomes) if (!isShown) process.stdout.write(text);

  const { totals } = record;
  for (const { text, ok } of outcomes) {
    const { failing } = totals;
    count(text, totals);
    // A run that crashed or was killed has no summary.
    if (!ok && totals.failing === failing) totals.failing++;
  }
  const isOk = record.isOk && outcomes.every(({ ok }) => ok);
  if (mode === "quick") {
    mkdirSync(dirname(RECORD), { recursive: true });
    writeFileSync(RECORD, JSON.stringify({ files, totals, isOk }));
  }
  if (totals.pending > 0) console.log(`${totals.pending} skipped`);
  console.log(`${totals.passing} passed, ${totals.failing} failed`);
  return isOk;
}

function isQuick(path) {
  return path.startsWith(SCENARIOS) ? path === FIRST_SCENARIO : !LONG.has(path);
}

function readRecord() {
  if (existsSync(RECORD)) return JSON.parse(readFileSync(RECORD, "utf8"));
  console.error("error: --rest continues after `npm test`, which has not run: run that first, or omit --rest");
  process.exit(2);
}

/** Adds the last summary of a run, such as `12 passing (12 mocha)`. */
function count(text, totals) {
  for (const kind of Object.keys(totals)) {
    const found = text.match(new RegExp(`^ *[0-9]+ ${kind}\\b`, "gm"))?.at(-1);
    totals[kind] += found === undefined ? 0 : Number.parseInt(found, 10);
  }
}
