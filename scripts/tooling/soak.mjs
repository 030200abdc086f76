/**
 * `npm run soak -- --epochs 50 [--seed 7]`: rotations while members are killed.
 * `npm run soak -- --load 600`: rotations while all cores are busy for 600 s, and afterwards.
 * Runs test/e2e/soak.test.ts with these numbers and prints its report on standard output.
 */
import { spawn } from "node:child_process";
import { parseArgs } from "node:util";

const number = { type: "string" };
const { values } = parseArgs({ options: { epochs: number, seed: number, load: number } });
for (const [name, value] of Object.entries(values)) {
  if (/^[1-9][0-9]{0,5}$/.test(value)) continue;
  console.error(`--${name} must be a whole number from 1 to 999999, not ${JSON.stringify(value)}`);
  process.exit(2);
}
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
