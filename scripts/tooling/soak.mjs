/**
 * `npm run soak -- --epochs 50 [--seed 7]`: rotations while members are killed.
 * `npm run soak -- --load 600`: rotations while all cores are busy for 600 s, and afterwards.
 * `npm run soak -- --faults 100 [--seed 7]`: the fault campaign on a consortium's ledger (test/e2e/campaign).
 * `npm run soak -- --consortium`: organisations join and leave (test/e2e/consortium).
 * `npm run soak -- --upgrade 0.7.0`: a mesh of that release is upgraded, and its agents renew (test/e2e/upgrade.scenario.test.ts).
 * `npm run soak -- --upgrade-guide`: follows the upgrade guide on a stored mesh of `up`.
 * `npm run soak -- --contracts 500 [--seed 7]`: that many runs of the model of the contracts (test/contracts/system).
 * `npm run soak -- --issuance 200 [--seed 7]`: that many runs of the model of issuance (test/ca/node/model).
 * `npm run soak -- --matrix 5 [--seed 7]`: that many plans of the matrix of features, in its long form (test/matrix).
 * `npm run soak -- --units`: the units of deploy/systemd in a container. `--npm`: the advice to install, with npm 10 and 12.
 * `npm run soak -- --packages`: builds the Debian packages, and installs them in a container (test/deploy/packages.soak.ts).
 *   It then builds and runs the archives of swarmkeep-lite (test/deploy/lite-archives.soak.ts).
 * `npm run soak -- --rebuild`: builds the packages as another site would, and compares them with those in `packages`.
 * `npm run soak -- --production`: the page "Go to production" on eight Debian containers, with the packages in `packages`.
 * `npm run soak -- --other-parts`: "Turn on the other parts" and "Custodians on attested machines" on those containers.
 * `npm run soak -- --operations upkeep`: the operators' guides on those containers (test/deploy/production). The others
 *   are `stolen-site`, `stolen-registrar`, `stored` and `all`.
 * `npm run soak -- --alerts plain`: Prometheus watches a new mesh for two hours. `p256` adds that issuer.
 * `npm run soak -- --floods`: floods of a consortium's ledger by a reader and by a voting node (test/chain/flood).
 * `npm run soak -- --registrar`: a generated client as a factory line, and schemathesis (test/e2e/registrar-api.soak.ts).
 * `npm run soak -- --districts`: the page "Districts" with two meshes and a gateway, in a container.
 * `npm run soak -- --small-device`: the vectors and the scenario of swarmkeep-lite on MIPS, under emulation.
 * `npm run soak -- --crowd`: 300 small agents join four validators that share half a core (test/e2e/crowd.soak.ts).
 * Each prints its report on standard output. The first two run test/e2e/rotations.soak.ts.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";

import { npmTool, pythonTool } from "./cached-tools.mjs";
import { canShiftClock } from "./test-clock.mjs";

/** The disks of a campaign's sites are in memory, and its certificates last a day. */
const MOST_FAULTS = 500;
const OPERATIONS = ["upkeep", "stolen-site", "stolen-registrar", "stored"];

const number = { type: "string" };
const options = {
  epochs: number,
  seed: number,
  load: number,
  faults: number,
  contracts: number,
  issuance: number,
  matrix: number,
  upgrade: { type: "string" },
  "upgrade-guide": { type: "boolean" },
  consortium: { type: "boolean" },
  units: { type: "boolean" },
  packages: { type: "boolean" },
  rebuild: { type: "boolean" },
  production: { type: "boolean" },
  "other-parts": { type: "boolean" },
  operations: { type: "string" },
  alerts: { type: "string" },
  floods: { type: "boolean" },
  npm: { type: "boolean" },
  registrar: { type: "boolean" },
  districts: { type: "boolean" },
  "small-device": { type: "boolean" },
  crowd: { type: "boolean" },
};
const {
  upgrade,
  "upgrade-guide": upgradeGuide,
  consortium,
  units,
  packages,
  rebuild,
  production,
  "other-parts": otherParts,
  operations,
  alerts,
  floods,
  npm,
  registrar,
  districts,
  "small-device": smallDevice,
  crowd,
  ...values
} = parseArgs({
  options,
}).values;
for (const [name, value] of Object.entries(values)) {
  if (/^[1-9][0-9]{0,5}$/.test(value)) continue;
  refuse(`--${name} must be a whole number from 1 to 999999, not ${JSON.stringify(value)}`);
}
if (consortium) await consortiumLife();
else if (units) for (const name of ["swarmkeep-as", "units"]) runTests(`test/deploy/${name}.soak.ts`);
else if (production) runTests("test/deploy/production.soak.ts");
else if (otherParts) runTests("test/deploy/other-parts.soak.ts");
else if (operations !== undefined) operate(operations);
else if (alerts !== undefined) watchAlerts(alerts);
else if (floods) runTests("test/chain/flood/ledger.soak.ts");
else if (packages) for (const name of ["packages", "lite-archives"]) runTests(`test/deploy/${name}.soak.ts`);
else if (rebuild) runTests("test/deploy/rebuild.soak.ts");
else if (npm) runTests("test/package/advice.soak.ts");
else if (registrar) registrarApi();
else if (districts) runTests("test/deploy/districts.soak.ts");
else if (smallDevice) onMips();
else if (crowd) runTests("test/e2e/crowd.soak.ts");
else if (upgrade !== undefined) await upgradeFrom(upgrade);
else if (upgradeGuide) followUpgradeGuide();
else if (values.contracts !== undefined) model("contracts", "test/contracts/system/system.slow.test.ts", "SYSTEM");
else if (values.issuance !== undefined) model("issuance", "test/ca/node/model/model.slow.test.ts", "ISSUANCE");
else if (values.matrix !== undefined) matrix(Number(values.matrix), Number(values.seed ?? 1));
else if (values.faults === undefined) rotations();
else await campaign(Number(values.faults), Number(values.seed ?? 1));

function refuse(problem) {
  console.error(problem);
  process.exit(2);
}

async function campaign(faults, seed) {
  if (values.epochs !== undefined || values.load !== undefined) refuse("--faults excludes --epochs and --load");
  if (faults > MOST_FAULTS) refuse(`--faults must be at most ${MOST_FAULTS}, not ${faults}: run several seeds instead`);
  await import("./typescript.mjs");
  const { campaignObstacle, runCampaign } = await import("../../test/e2e/campaign/launch.ts");
  const { planOf } = await import("../../test/e2e/campaign/plan.ts");
  const { reportOf } = await import("../../test/e2e/campaign/report.ts");
  const obstacle = await campaignObstacle();
  if (obstacle !== undefined) refuse(`the campaign cannot run: ${obstacle} (see docs/internals/tests.md)`);
  const folder = resolve("cache", "campaign", `seed-${seed}-${Date.now()}`);
  console.log(`The history and the logs are written to ${folder}.`);
  const report = reportOf(await runCampaign(planOf(seed, faults), folder));
  console.log(JSON.stringify({ seed, ...report }, undefined, 2));
  process.exitCode = report.violations.length === 0 ? 0 : 1;
}

async function consortiumLife() {
  const [other] =
    Object.entries({
      ...values,
      upgrade,
      "upgrade-guide": upgradeGuide,
      units,
      packages,
      rebuild,
      production,
      "other-parts": otherParts,
      operations,
      alerts,
      floods,
      npm,
      registrar,
      districts,
      "small-device": smallDevice,
      crowd,
    }).find(([, value]) => value !== undefined) ?? [];
  if (other !== undefined) refuse(`--consortium excludes --${other}`);
  await import("./typescript.mjs");
  const { campaignObstacle, runIsolated } = await import("../../test/e2e/campaign/launch.ts");
  const obstacle = await campaignObstacle();
  if (obstacle !== undefined) refuse(`the scenario cannot run: ${obstacle} (see docs/internals/tests.md)`);
  const folder = resolve("cache", "consortium", String(Date.now()));
  mkdirSync(folder, { recursive: true });
  console.log(`The logs are written to ${folder}.`);
  await runIsolated(resolve("test/e2e/consortium/scenario.ts"), folder);
}

async function upgradeFrom(version) {
  const [other] = [...Object.keys(values), ...(upgradeGuide ? ["upgrade-guide"] : [])];
  if (other !== undefined) refuse(`--upgrade excludes --${other}`);
  await import("./typescript.mjs");
  const { ARM_RELEASE, LAST_RELEASE, isInHistory } = await import("../../test/e2e/released-program.ts");
  if (version !== LAST_RELEASE.version)
    refuse(`--upgrade must be ${LAST_RELEASE.version}, the last release, not ${JSON.stringify(version)}`);
  const absent = [LAST_RELEASE, ARM_RELEASE].find((released) => !isInHistory(released));
  if (absent !== undefined)
    refuse(`this checkout's history lacks Swarmkeep ${absent.version}: run git fetch --unshallow`);
  runTests("test/e2e/upgrade.scenario.test.ts", { SWARMKEEP_SOAK_UPGRADE: "1" });
}

function followUpgradeGuide() {
  const [other] = Object.keys(values);
  if (other !== undefined) refuse(`--upgrade-guide excludes --${other}`);
  if (!canShiftClock()) refuse("the guide's stored mesh needs its own clock: install libfaketime");
  runTests("test/e2e/upgrade-guide.soak.ts");
}

function operate(wanted) {
  const [other] = Object.keys(values);
  if (other !== undefined) refuse(`--operations excludes --${other}`);
  const chosen = OPERATIONS.filter((name) => wanted === name || wanted === "all");
  if (chosen.length === 0)
    refuse(`--operations must be one of ${OPERATIONS.join(", ")}, all, not ${JSON.stringify(wanted)}`);
  if (chosen.includes("stored") && !existsSync(process.env.SWARMKEEP_STORED_CONSORTIUM ?? ""))
    refuse(
      "set SWARMKEEP_STORED_CONSORTIUM to the stored consortium's archive (see docs/internals/consortium-tests.md)",
    );
  for (const name of chosen) runTests(`test/deploy/production/${name}.soak.ts`);
}

function watchAlerts(mesh) {
  if (!["plain", "p256"].includes(mesh)) refuse(`--alerts must be plain or p256, not ${JSON.stringify(mesh)}`);
  runTests("test/e2e/alerts.soak.ts", { SWARMKEEP_SOAK_ALERTS: mesh });
}

function registrarApi() {
  const other = Object.keys(values).find((name) => name !== "seed");
  if (other !== undefined) refuse(`--registrar excludes --${other}`);
  runTests("test/e2e/registrar-api.soak.ts", {
    // The generator needs the compiler API of TypeScript 5.
    SWARMKEEP_OPENAPI_TS: npmTool("openapi-ts", { "@hey-api/openapi-ts": "0.99.0", typescript: "5.9.3" }),
    SWARMKEEP_SCHEMATHESIS: pythonTool("schemathesis", { schemathesis: "4.32.5" }),
    SWARMKEEP_SOAK_SEED: values.seed ?? "1",
  });
}

function model(option, file, variable) {
  const other = Object.keys(values).find((name) => name !== option && name !== "seed");
  if (other !== undefined) refuse(`--${option} excludes --${other}`);
  runTests(file, {
    [`SWARMKEEP_${variable}_RUNS`]: values[option],
    [`SWARMKEEP_${variable}_SEED`]: values.seed ?? "1",
  });
}

function matrix(plans, first) {
  const other = Object.keys(values).find((name) => name !== "matrix" && name !== "seed");
  if (other !== undefined) refuse(`--matrix excludes --${other}`);
  for (let seed = first; seed < first + plans; seed++)
    runTests("test/matrix/matrix.scenario.test.ts", { SWARMKEEP_MATRIX_SEED: String(seed), SWARMKEEP_LONG_RUN: "1" });
}

function rotations() {
  runTests("test/e2e/rotations.soak.ts", {
    SWARMKEEP_SOAK_EPOCHS: values.epochs ?? (values.load === undefined ? "2" : "0"),
    ...(values.load === undefined ? {} : { SWARMKEEP_SOAK_LOAD: values.load }),
    ...(values.seed === undefined ? {} : { SWARMKEEP_SOAK_SEED: values.seed }),
  });
}

function onMips() {
  for (const file of ["embedded/vectors.medium", "e2e/small-device.scenario"])
    runTests(`test/${file}.test.ts`, { SWARMKEEP_SOAK_LITE: "mips" });
}

/** A failure sets the exit code, and later files still run. */
function runTests(file, environment = {}) {
  const { status } = spawnSync(process.execPath, ["node_modules/mocha/bin/mocha.js", file], {
    stdio: "inherit",
    env: { ...process.env, ...environment },
  });
  if (status !== 0) process.exitCode = status ?? 1;
}
