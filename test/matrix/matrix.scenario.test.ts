/** Each pair of choices works on a real mesh, or is refused with its reason. */
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TYPESCRIPT, run, withTool } from "../tools.js";
import { type Case, REFUSALS, appliesTo } from "./choices.js";
import { casesOf, planOf, titleOf } from "./plan.js";

const SEED = process.env["SWARMKEEP_MATRIX_SEED"] ?? "0";
const PROGRAM = fileURLToPath(new URL("run.ts", import.meta.url));
/** Validators would keep the young generation small, which costs processor time. */
const NODE = ["--no-warnings", "--min-semi-space-size=64", "--max-semi-space-size=64", ...TYPESCRIPT];
const SECONDS = 1_800;

function defineCases(): void {
  const { lives, refused } = planOf(Number(SEED));
  let outcomes: Map<string, string | null>;
  let crash: string;

  before(async function () {
    this.timeout(0);
    const [folder, logs] = [await scratchFolder(), process.env["SWARMKEEP_E2E_LOGS"]];
    const { stdout, stderr } = await run(process.execPath, [...NODE, PROGRAM, folder, SEED], "", SECONDS);
    outcomes = new Map(stdout.match(/^\[.*/gm)?.map((line) => JSON.parse(line)));
    crash = stderr;
    if (logs !== undefined) await cp(join(folder, "validators.log"), join(logs, `matrix-${SEED}.log`));
  });
  after(removeScratchFolders);

  function outcomeOf(one: Case | "recovery"): string {
    const title = one === "recovery" ? one : titleOf(one);
    if (!outcomes.has(title)) expect.fail(`the run ended before this case: ${crash}`);
    return outcomes.get(title) ?? "works";
  }

  for (const one of lives.flatMap(casesOf)) {
    it(`works: ${titleOf(one)}`, () => {
      if (outcomeOf(one) !== "works") expect.fail(outcomeOf(one));
    });
  }

  it("opens data of joint shards after a recovery, and reports its origin as unproven", () => {
    if (outcomeOf("recovery") !== "works") expect.fail(outcomeOf("recovery"));
  });

  for (const { command, code, reason, ...pairs } of REFUSALS) {
    for (const one of refused.filter((chosen) => appliesTo(pairs, Object.values(chosen)))) {
      const named = Object.values(one).filter((choice) =>
        [...pairs.these, ...pairs.those, pairs.only].includes(choice),
      );
      it(`is refused by ${command}: ${named.join(", ")}`, () => {
        expect(outcomeOf(one), outcomeOf(one))
          .to.match(new RegExp(`^${command}\\b.*"code":"${code}"`, "s"))
          .and.match(reason);
      });
    }
  }
}

describe(`the matrix of features, seed ${SEED}`, () => {
  withTool("softhsm2-util", "the matrix", () => withTool("gnutls-cli", "the matrix", defineCases));
});
