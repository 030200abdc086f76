/** Performs a sequence with the real programs, and checks the rules after each step. */
import { expect } from "chai";

import { codeOf } from "../custodian-servers.js";
import * as attacks from "./attacks.js";
import type { Client } from "./client.js";
import * as commands from "./commands.js";
import * as failures from "./failures.js";
import type { Ledger } from "./ledger.js";
import * as rules from "./rules.js";
import { type Event, type Sequence, type Step, describeStep, describeValues } from "./steps.js";
import { addVersion, expectAllVersions } from "./versions.js";
import { World } from "./world.js";

const ACTIONS: { readonly [E in Event]: (world: World, step: Step<E>) => Promise<void> } = {
  create: commands.create,
  list: commands.list,
  async refresh(world, step) {
    if (step.by === "owner") return commands.refresh(world, step);
    if (step.by !== "thief") return attacks.refreshAsOutsider(world, step);
    world.isCrowded = true;
    const refreshing = commands.rotate(world.stolen as Client, undefined, step.values.killed);
    await (step.isRefused ? refreshing : refreshing.catch(commands.ignore));
  },
  "add-version": addVersion,
  "approve-change": commands.approveChange,
  "approve-handover": commands.approveHandover,
  complete: (world, { values, before }) =>
    commands.complete(world, values.killed, (change) =>
      before === "handover" ? attacks.interfere(world, values, change) : attacks.copyNonce(world, change),
    ),
  "approve-deletion": commands.approveDeletion,
  async cancel(world, step) {
    if (step.by !== "owner" && step.by !== "thief") return attacks.cancelAsOutsider(world, step);
    // The thief's request is the same as the owner's.
    await world.owner.command((access) => commands.cancel(access, step.before));
  },
  veto: commands.veto,
  demand: attacks.demand,
  fail: failures.fail,
  repair: failures.repair,
  month: failures.month,
  agent: commands.agent,
  crash: failures.crash,
  restart: failures.restart,
  backup: failures.backUp,
  restore: failures.restore,
  async steal(world) {
    world.stolen = await world.owner.copyTo(world.newPath());
  },
  deal: attacks.deal,
  finish: attacks.finish,
  forge: attacks.forge,
};

async function perform<E extends Event>(world: World, step: Step<E>): Promise<void> {
  const action = ACTIONS[step.event](world, step);
  const isOfClient = step.by === "owner" || step.by === "thief";
  if (step.isRefused && isOfClient) expect(await codeOf(action), "the outcome").not.to.equal("it worked");
  else await action;
  if (world.setting.agent === "always") await commands.agent(world);
}

/** @throws Error with the rule that is broken, the seed, and the steps up to that one */
export async function run(sequence: Sequence, ledger: Ledger): Promise<void> {
  const world = await World.open(sequence, ledger);
  const done: Step[] = [];
  const check = (rule: string, work: Promise<void>): Promise<void> =>
    work.catch((error: unknown) => Promise.reject(failure(sequence, done, rule, error)));
  try {
    await world.start();
    for (const step of sequence.steps) {
      done.push(step);
      await check("the event has the outcome of the table", perform(world, step));
      await check("the owner can use the key", rules.expectOwnerUses(world, step.after));
      await check("no version is lost", expectAllVersions(world, step.after));
      await check("nobody else can use the key", rules.expectNobodyElseUses(world, step.after));
      if (step.event === "complete" && step.before === "changing")
        await check("the former settings have ended", rules.expectFormerSettingsEnded(world));
      if (step.event === "repair")
        await check("the withheld refresh has ended", rules.expectWithheldRefreshEnded(world));
      await check("the key has the state of the table", rules.expectState(world, step.after));
      await check("the second customer's key is untouched", rules.expectNeighbourUntouched(world));
    }
    await check("the second customer can change its key", rules.expectNeighbourChanges(world));
  } finally {
    await world.close();
  }
}

function failure({ seed, setting }: Sequence, steps: readonly Step[], rule: string, cause: unknown): Error {
  const { code, message } = cause as Error & { code?: string };
  const lines = [
    `seed ${seed} breaks the rule "${rule}" at step ${steps.length}: ${code === undefined ? "" : `${code}: `}${message}`,
    describeValues(setting),
    ...steps.map((step, i) => `${String(i + 1).padStart(4)} ${describeStep(step)}`),
  ];
  return new Error(lines.join("\n"), { cause });
}
