/** Draws the steps of one run from a seed, and checks the invariants after each (docs/internals/models.md). */
import type { Clock } from "../../../../src/base/runtime/clock.js";
import { isOfHosts } from "../../../../src/ca/core/names/name-grants.js";
import { DEVICE_STEPS, ask } from "./devices.js";
import { HOSTILE_STEPS } from "./hostile-tenant.js";
import { checkLists, checkRecords, checkReport } from "./invariants.js";
import { IssuingMesh } from "./issuing-mesh.js";
import { DAY } from "./ledger.js";
import { MESH_STEPS, wait } from "./mesh-steps.js";
import { REGISTRAR_STEPS, addFleet } from "./registrars.js";
import { REPLAY_STEPS, corrupt } from "./replays.js";
import { SAME_MEMBER_STEPS } from "./same-members.js";
import { type Device, HONEST_TENANTS, HOSTILE_TENANT, Run, type RunOptions, type Step } from "./state.js";

const STEPS = {
  ...DEVICE_STEPS,
  ...REGISTRAR_STEPS,
  ...MESH_STEPS,
  ...REPLAY_STEPS,
  ...HOSTILE_STEPS,
  report: checkReport,
};
type StepName = keyof typeof STEPS;
const STEP_NAMES = Object.keys(STEPS) as StepName[];

/**
 * A run takes most steps from one theme, and the others from all. Faults need several related steps in a row, which a
 * uniform choice would rarely draw.
 */
const THEMES: readonly (readonly StepName[])[] = [
  ["ask", "ask", "days", "days", "repost", "forward", "split", "record"],
  ["reset", "reset", "code", "code", "rotate", "steal", "flood", "days"],
  ["record", "record", "record", "transfer", "transfer", "reupload", "code", "ask"],
  ["ask", "ask", "days", "hold", "revoke", "move", "rotate", "swamp", "impersonate"],
];
/** The theme of the runs with `keepsMembers`. */
const KEEPING_MEMBERS: readonly Step[] = [
  ...(["ask", "ask", "days", "hold", "rotate"] as const).map((name) => STEPS[name]),
  ...Object.values(SAME_MEMBER_STEPS),
  SAME_MEMBER_STEPS.stay,
  SAME_MEMBER_STEPS.double,
];
const FLEETS = [
  { count: 100_000, lifetime: 365 * DAY, quota: 4 },
  { count: 20_000, lifetime: 30 * DAY, quota: 4 },
  { count: 5_000, lifetime: DAY, quota: 4 },
];
const HOSTILE_FLEET = { count: 10_000, lifetime: 365 * DAY, quota: 10 };

const isActive = ({ fleet }: Device): boolean => fleet.tenant !== HOSTILE_TENANT && fleet.standing !== "dropped";

/** Makes rate limits and signing sessions follow the mesh's clock. @returns a function that undoes it */
function followClock(clock: Clock): () => void {
  const [{ now }, offset] = [Date, Math.ceil(performance.now()) - clock.now()];
  Date.now = () => clock.now();
  performance.now = () => clock.now() + offset;
  return () => {
    Date.now = now;
    Reflect.deleteProperty(performance, "now");
  };
}

async function found(run: Run): Promise<void> {
  const { ledger } = run.mesh;
  await ledger.certify(HONEST_TENANTS.flatMap(({ spaces }) => spaces).filter(isOfHosts));
  await run.mesh.rotate([1, 2, 3, 4]);
  await wait(run, run.draws.draw() * 50 * DAY);
  for (const { wallet, spaces } of [...HONEST_TENANTS, HOSTILE_TENANT]) ledger.grant(wallet.address, spaces);
  for (const terms of run.draws.pick([...FLEETS, HOSTILE_FLEET], Infinity)) {
    addFleet(run, terms === HOSTILE_FLEET ? HOSTILE_TENANT : run.one(HONEST_TENANTS), terms);
  }
  corrupt(run);
}

async function walk(run: Run): Promise<void> {
  const theme = THEMES[run.options.seed % THEMES.length] as readonly StepName[];
  let device: Device | undefined;
  for (let count = 0; count < run.options.steps; count++) {
    if (device === undefined || !isActive(device) || run.chance(device.standing === "good" ? 0.1 : 0.4)) {
      device = run.one(run.devices.filter(isActive));
    }
    const isOfTheme = run.chance(0.75);
    const step: Step =
      isOfTheme && run.options.keepsMembers ? run.one(KEEPING_MEMBERS) : STEPS[run.one(isOfTheme ? theme : STEP_NAMES)];
    await step(run, device);
    if (!run.isSpreading) checkRecords(run);
    await checkLists(run);
  }
}

/** Serves every device once more, and follows each listed device to the last second of its certificates. */
async function conclude(run: Run): Promise<void> {
  await run.spread();
  checkRecords(run);
  for (const device of run.devices.filter(isActive)) {
    await ask(run, device);
    await checkReport(run, device);
  }
  const listed = run.devices.filter(({ standing }) => standing !== "good");
  const ends = listed.map(({ certificates }) => Math.max(...certificates.map(({ expires }) => expires)));
  for (const end of ends.toSorted((a, b) => a - b)) {
    if (end - 1 > run.now) await wait(run, end - 1 - run.now);
    await checkLists(run);
  }
}

export async function runModel(options: RunOptions): Promise<Run> {
  const run = new Run(await IssuingMesh.create(), options);
  const restoreClock = followClock(run.mesh.clock);
  try {
    for (const phase of [found, walk, options.ending ?? conclude]) await phase(run);
    return run;
  } catch (cause) {
    throw new Error(`seed ${options.seed} stopped after:\n${run.history.join("\n")}`, { cause });
  } finally {
    await run.mesh.close().finally(restoreClock);
  }
}
