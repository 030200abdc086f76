/**
 * `npm run soak -- --epochs 50 [--seed 7]`: rotations while members are killed.
 * `npm run soak -- --load 600`: rotations while all cores are busy for 600 s, and afterwards.
 * `npm run soak -- --faults 100 [--seed 7]`: the fault campaign on a consortium's ledger (test/e2e/campaign).
 * Each prints its report on standard output. The first two run test/e2e/soak.test.ts.
 */
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import { parseArgs } from "node:util";

/** The disks of a campaign's sites are in memory, and its certificates last a day. */
const MOST_FAULTS = 500;

const number = { type: "string" };
const { values } = parseArgs({ options: { epochs: number, seed: number, load: number, faults: number } });
for (const [name, value] of Object.entries(values)) {
  if (/^[1-9][0-9]{0,5}$/.test(value)) continue;
  refuse(`--${name} must be a whole number from 1 to 999999, not ${JSON.stringify(value)}`);
}
if (values.faults === undefined) rotations();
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
  if (obstacle !== undefined) refuse(`the campaign cannot run: ${obstacle} (see CONTRIBUTING.md)`);
  const folder = resolve("cache", "campaign", `seed-${seed}-${Date.now()}`);
  console.log(`The history and the logs are written to ${folder}.`);
  const report = reportOf(await runCampaign(planOf(seed, faults), folder));
  console.log(JSON.stringify({ seed, ...report }, undefined, 2));
  process.exitCode = report.violations.length === 0 ? 0 : 1;
}

function rotations() {
  const environment = {
    SWARMKEEP_SOAK_EPOCHS: values.epochs ?? (values.load === undefined ? "2" : "0"),
    ...(values.load === undefined ? {} : { SWARMKEEP_SOAK_LOAD: values.load }),
    ...(values.seed === undefined ? {} : { SWARMKEEP_SOAK_SEED: values.seed }),
  };
  const child = spawn(process.execPath, ["scripts/tooling/mocha.mjs", "test/e2e/soak.test.ts"], {
    stdio: "inherit",
    env: { ...process.env, ...environment },
  });
  child.once("exit", (code) => process.exit(code ?? 1));
}
