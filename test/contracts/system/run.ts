/** One run of the model: a mesh is founded, lives through random steps and one theft, and ends. */
import { PARAMETERS } from "../mesh.js";
import { attackFormer, attackHome, interfere, tryEverything } from "./adversary.js";
import { Chain } from "./chain.js";
import { wait } from "./duties.js";
import { end } from "./ending.js";
import { ALL_STEPS, QUICK_STEPS, SLOW_STEPS, type Step, type Steps, move, rotateAmongMany } from "./honest-steps.js";
import { checkBooks } from "./money.js";
import { ceremonyAt } from "./moves/ceremony.js";
import type { Release } from "./place.js";
import { Procedures, deploy } from "./procedures.js";
import { type Answer, type Loot, THEFTS, persist } from "./thefts.js";
import { type Conduct, World, YEAR } from "./world.js";

export interface Run {
  /** Also selects the adversary's loot, so that consecutive seeds cover every kind. */
  readonly seed: number;
  /** The release on which the mesh is founded. If that is not `release`, the mesh moves before the theft. */
  readonly founded: Release;
  readonly release: Release;
}

export const LOOTS = Object.keys(THEFTS) as Loot[];
export const lootOf = (seed: number): Loot => LOOTS[seed % LOOTS.length] as Loot;

/** These fail an attempt in its last phase. */
const LATE_STALLS: readonly Conduct[] = ["stays silent", "acknowledges wrongly", "acknowledges wrongly"];
const CONDUCTS: readonly Conduct[] = ["cooperates", "stays absent", "does not deal", ...LATE_STALLS];
const FOUNDERS = 5;

async function found(world: World, release: Release): Promise<void> {
  const { honest, adversary } = world;
  world.newRootKey(honest);
  for (const party of [honest, adversary]) {
    await world.newAccount(party, "sender");
    await world.newAccount(party, "registrars");
    while (party.validators.length < FOUNDERS) await world.newAccount(party, "validators");
  }
  world.homes.push(await deploy(world, honest, release, undefined));
  const own = new Procedures(world, honest);
  await own.act("anchor.submitGenesis", { accounts: honest.validators, account: honest.registrars[0] as string });
  for (const from of honest.validators) await own.act("registry.register", { from });
  await own.act("ceremony.startKeyGeneration");
  if (world.leavingDice.chance(40)) {
    world.note("two founders miss the first window");
    const { status, receivers } = await ceremonyAt(world.home);
    for (const account of world.leavingDice.shuffled(receivers).slice(0, 2)) world.offline.add(account);
    await own.passDeadline(status);
    world.offline.clear();
    // Only then may the reserve replace a founder that has left.
    await wait(world, PARAMETERS.certificatePeriodSeconds);
  }
  const isFounded = (await own.finishCeremony()) && (await own.act("fleets.registerFleet"));
  if (!isFounded || !(await own.act("shards.rotate"))) throw new Error("the mesh could not be founded");
  await own.act("attestations.changePolicy");
}

async function take(world: World, name: string, step: Step, conducts = CONDUCTS): Promise<void> {
  const own = new Procedures(world, world.honest);
  world.conduct = world.dice.pick(conducts);
  if (!(await world.canSign(world.honest, world.home)) && world.stolen === undefined) {
    world.note("the committee cannot sign, and is recovered");
    await own.endProbation();
    if (!(await world.canSign(world.honest, world.home))) await own.recover(false);
  }
  world.note(`${name}; in ceremonies the adversary ${world.conduct}`);
  await step(own, world);
  await checkBooks(world, world.home);
}

/** Leaves out, for a run on release 4, the honest steps that only later contracts can complete. */
const stepsFor = ({ target }: World, steps: Steps) =>
  Object.entries(steps).filter(([name]) => target >= 5 || !/rotates (on request|without funds)/.test(name));

/** Takes random steps of both parties. */
async function live(world: World, count: number, steps: Steps): Promise<void> {
  for (let i = 0; i < count; i++) {
    const began = world.chain.now;
    await take(world, ...world.dice.pick(stepsFor(world, world.dice.chance(30) ? QUICK_STEPS : steps)));
    // Years make new moves possible.
    if (world.chain.now - began > YEAR) await tryEverything(world, world.home);
    else if (world.dice.chance(40)) await attackHome(world);
  }
}

const moveOn = (world: World) => take(world, "the mesh moves", move);

/** The time from the theft of a key in force to the answer. @returns whether the answer succeeded */
async function endure(world: World, loot: Loot, answer: Answer): Promise<boolean> {
  const { dice } = world;
  world.stolen = loot;
  await attackHome(world);
  // A thief of the group key can take every seat, so it has to be noticed soon. Each attack lasts up to an epoch.
  await live(world, dice.below(3), loot === "the group key" ? QUICK_STEPS : SLOW_STEPS);
  if (dice.chance(30)) await moveOn(world);
  world.note("the honest parties answer the theft");
  const isAnswered = await persist(() => answer(new Procedures(world, world.honest)));
  world.stolen = undefined;
  return isAnswered;
}

async function play(world: World, { seed, founded }: Run): Promise<void> {
  const { dice } = world;
  const loot = lootOf(seed);
  await found(world, founded);
  world.beforeHonest = async (pending) => {
    if (world.isJudged(world.home)) await interfere(world, pending);
  };
  if (world.isJudged(world.home)) await live(world, dice.below(3), ALL_STEPS);
  else await take(world, ...dice.pick(stepsFor(world, { ...QUICK_STEPS, ...SLOW_STEPS })));
  // A key that is no longer in force may still be obeyed by former contracts.
  const mustMove = !world.isJudged(world.home) || /retired|replaced|former/.test(loot);
  if (mustMove || dice.chance(40)) {
    const before = world.home;
    const isMoved = await persist(() => moveOn(world).then(() => world.home !== before));
    if (!isMoved) return world.violate("cannot move", before.name);
  }

  world.note(`the adversary gets ${loot}`);
  const answer = await THEFTS[loot](world);
  if (answer !== undefined && !(await endure(world, loot, answer))) return world.violate("theft cannot be ended", loot);
  if (loot === "f + 1 candidates") await take(world, "the committee rotates", rotateAmongMany, LATE_STALLS);
  await attackHome(world);
  await live(world, 2 + dice.below(3), ALL_STEPS);
  if (world.homes.length > 1) await attackFormer(world);
  const root = await world.rootKeyAt(world.home);
  if (root.holders.has(world.adversary)) world.violate("mesh is captured", `the adversary has ${root.name}`);
  world.conduct = dice.pick(CONDUCTS.slice(1));
  await end(world);
}

/** Returns the world at the end of a run, with its steps and violations. */
export async function run(plan: Run): Promise<World> {
  const chain = await Chain.create();
  const world = new World(chain, plan.seed, plan.release);
  try {
    await play(world, plan);
  } catch (cause) {
    throw new Error(`seed ${plan.seed} stopped after these steps:\n${world.steps.join("\n")}`, { cause });
  } finally {
    await chain.connection.close();
  }
  return world;
}
