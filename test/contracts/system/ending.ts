/** The end of every run: against the adversary's resistance, the honest parties recover, rotate and leave. */
import { PARAMETERS } from "../mesh.js";
import { wait } from "./duties.js";
import { checkBalances, checkBooks } from "./money.js";
import { Procedures, State } from "./procedures.js";
import { persist } from "./thefts.js";
import { type World, YEAR } from "./world.js";

/** All honest validators exit, and withdraw after `seconds`. */
async function withdrawAll(world: World, seconds: number): Promise<void> {
  const { honest } = world;
  const each = async (state: bigint, work: (own: Procedures, from: string) => Promise<unknown>) => {
    for (const own of world.places.map((place) => new Procedures(world, honest, place))) {
      for (const from of honest.validators) if ((await own.stateOf(from)) === state) await work(own, from);
    }
  };
  await each(State.Active, (own, from) => own.act("registry.exit", { from }));
  // The first call only starts the unbonding of a validator that had a seat when it exited.
  for (const waited of [seconds, PARAMETERS.unbondingSeconds]) {
    await wait(world, waited);
    await each(State.Exiting, (own, from) => own.act("registry.withdraw", { from }));
  }
  await each(State.Exiting, async ({ place }) => {
    if (world.isJudged(place)) world.violate("stake is locked", `at ${place.name}`);
  });
  await each(State.Exited, async (own, from) => {
    if ((await own.place.rewards.owed(from)) !== 0n) await own.act("rewards.claim", { from });
  });
}

export async function end(world: World): Promise<void> {
  const { dice, honest } = world;
  let own = new Procedures(world, honest);
  world.note("at the end, the honest parties recover");
  const isCompromised = dice.chance(50) && (await world.canSign(honest, world.home));
  if (!(await persist(() => own.recover(isCompromised)))) return world.violate("cannot recover", world.home.name);

  world.note("they rotate");
  await own.purge();
  await own.resetDraw();
  if (!(await persist(() => own.rotate()))) return world.violate("cannot rotate", world.home.name);
  await own.endProbation();

  // Whatever happened in earlier moves must not pin the mesh to its contracts.
  if (world.homes.length > 1 && dice.chance(30)) {
    world.note("they move");
    if (!(await persist(() => own.move(world.target)))) return world.violate("cannot move", world.home.name);
    own = new Procedures(world, honest);
  }

  if (dice.chance(30)) {
    world.note("suppose that they withdraw without a dissolution");
    await world.undisturbed(() => world.chain.suppose(() => withdrawAll(world, YEAR)));
  }

  world.note("they dissolve the mesh, and withdraw");
  await own.act("anchor.dissolve");
  if (!world.accepted.some(({ move, place }) => move === "anchor.dissolve" && place === world.home)) {
    world.violate("cannot dissolve", world.home.name);
  }
  await withdrawAll(world, 0);
  await own.act("rewards.claim", { from: honest.sender });
  for (const place of world.places) await checkBooks(world, place);
  await checkBalances(world);
}
