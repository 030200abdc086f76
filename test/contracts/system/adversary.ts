/** The adversary: random moves and procedures, with the keys that it holds, at any place. It follows no script. */
import { DAY } from "../mesh.js";
import { act, submit } from "./act.js";
import { Actor, type Move } from "./actor.js";
import { takePart, wait } from "./duties.js";
import { MOVES, type MoveName, namesOf } from "./moves/all.js";
import { CEREMONY_MOVES } from "./moves/ceremony.js";
import { COPYING_MOVES, OPEN_MOVES } from "./moves/open.js";
import { REGISTRAR_MOVES } from "./moves/registrar.js";
import { ROOT_MOVES } from "./moves/root.js";
import { SWARM_MOVES } from "./moves/swarm.js";
import { CONFIRMING_MOVES, VALIDATOR_MOVES } from "./moves/validator.js";
import { type Part, type Place, addressOf, isCompanion } from "./place.js";
import { Procedures } from "./procedures.js";
import { answersTo, questionsAt } from "./views.js";
import type { GroupKey, Sent, World } from "./world.js";

/** Longer than any attack on former contracts takes. */
const ATTACK_SECONDS = 40 * Number(DAY);

const partOf = (move: string) => move.split(".")[0] as Part;

/** Functions that release 4 lacks. Runs on that release leave them out, so that their seeds keep their steps. */
const LATER_MOVES: readonly MoveName[] = ["rotation.requestHandover", "rotation.markStale"];

const movesFor = ({ target }: World, moves: Partial<typeof MOVES>): MoveName[] =>
  namesOf(moves).filter((move) => target >= 5 || !LATER_MOVES.includes(move));

/** Returns a move, most often one for which the adversary has what it takes. */
function anyMove(world: World): MoveName {
  const { adversary, dice, groupKeys, rootKeys } = world;
  const holds = (keys: typeof rootKeys | typeof groupKeys) =>
    [...keys.values()].some((key) => key.holders.has(adversary));
  const groups = [MOVES, OPEN_MOVES, VALIDATOR_MOVES, CEREMONY_MOVES, REGISTRAR_MOVES];
  const withKeys = [...(holds(groupKeys) ? [SWARM_MOVES] : []), ...(holds(rootKeys) ? [ROOT_MOVES] : [])];
  return dice.pick(movesFor(world, dice.pick([...groups, ...withKeys, ...withKeys, ...withKeys])));
}

/** Sends an honest transaction from the adversary's own account, to the same contract of any place. */
function replay(world: World, sent: Sent, place: Place): Promise<boolean> {
  const copy = { ...sent, place, from: world.adversary.sender, to: addressOf(place[partOf(sent.move)]) };
  return submit(world, world.adversary, copy, " again");
}

/** Sends a move, sometimes several times, since one success is often not enough to do harm. */
async function strike(world: World, place: Place, move: MoveName): Promise<void> {
  const times = world.dice.pick([1, 1, 2, 8]);
  for (let i = 0, refused = 0; i < times && refused < 2; i++) {
    if (!(await act(world, world.adversary, place, move))) refused++;
  }
}

const triedAfterDeclaration = new WeakSet<GroupKey>();

/** Acts between two honest transactions, with knowledge of the second. No time passes. */
export async function interfere(world: World, pending: Sent): Promise<void> {
  const { dice } = world;
  // The time between a declaration and the new keys is short, so random moves would seldom hit it.
  const key = await world.groupKeyAt(world.home);
  if (key?.isDeclaredStolen && key.isStolen && !triedAfterDeclaration.has(key)) {
    triedAfterDeclaration.add(key);
    for (const move of dice.shuffled(movesFor(world, SWARM_MOVES))) await act(world, world.adversary, world.home, move);
  }
  if (!dice.chance(30)) return;
  const place = dice.pick([pending.place, pending.place, world.home, dice.pick(world.places)]);
  if (dice.chance(20)) await replay(world, dice.pick([pending, dice.pick(world.seen)]), place);
  else await strike(world, place, anyMove(world));
}

/** Tries every move once, in random order. */
export async function tryEverything(world: World, place: Place): Promise<void> {
  for (const move of world.dice.shuffled(movesFor(world, MOVES))) {
    if (place === world.home || !isCompanion(partOf(move))) await act(world, world.adversary, place, move);
  }
}

/** Tries procedures in the order in which each may give the power for the next, and leaves out some. */
async function tryProcedures(world: World, place: Place): Promise<void> {
  const { adversary, dice } = world;
  const own = new Procedures(world, adversary, place);
  if (dice.chance(80)) await own.recover(dice.chance(20));
  if (!(await world.canSign(adversary, place))) return;
  if (dice.chance(70)) await own.purge();
  if (dice.chance(70)) await own.resetDraw();
  for (const account of adversary.validators.slice(0, 4)) if (dice.chance(80)) await own.enlist(account);
  if (dice.chance(80)) await own.recover(dice.chance(70));
  if (dice.chance(30)) await own.replaceRoot();
  if (dice.chance(80)) await own.rotate();
  if (dice.chance(40)) await own.rekey();
  if (dice.chance(20) && (await world.rootKeyAt(place)).holders.has(adversary)) await own.move(place.release);
}

async function attack(world: World, place: Place): Promise<void> {
  const { dice } = world;
  world.note(`the adversary attacks ${place.name}`);
  if (dice.chance(60) || place !== world.home || (await world.canSign(world.adversary, place)))
    await tryProcedures(world, place);
  await takePart(world, world.adversary, place);
  if (dice.chance(70) || place !== world.home) await tryEverything(world, place);
  for (let i = 0; i < 4; i++) await replay(world, dice.pick(world.seen), place);
}

export const attackHome = (world: World): Promise<void> => attack(world, world.home);

/** Lists the honest validators whose unbonding has begun, each with its end. */
async function unbondingAt({ honest }: World, { registry }: Place): Promise<string[]> {
  const entries = [];
  for (const account of honest.validators) {
    const { withdrawable } = await registry.validator(account);
    if (withdrawable !== 0n) entries.push(`${account} ${withdrawable}`);
  }
  return entries;
}

/**
 * Attacks contracts that the mesh has left, and compares the answers of the present ones with those that they give
 * after the same time without the attack. Anyone can make them copy from their predecessor, so that is tried as well.
 */
export async function attackFormer(world: World): Promise<void> {
  const { chain, home, adversary } = world;
  await wait(world, 3_600);
  const questions = await questionsAt(world, home);
  const senders = [
    adversary.sender,
    ...(await home.groupKeys.committee()).filter((one) => adversary.validators.includes(one)),
  ];
  const end = chain.now + ATTACK_SECONDS;
  const answersAtEnd = () =>
    chain.suppose(async () => {
      await chain.wait(end - chain.now);
      for (const place of world.homes.slice(1).filter((one) => world.isJudged(one))) {
        for (const copy of Object.values<Move>({ ...COPYING_MOVES, ...CONFIRMING_MOVES })) {
          // The arguments of an honest party are those that copy everything.
          const { to, data } = await copy(new Actor(world, world.honest, place), {});
          for (const from of senders) await chain.send({ from, to, data });
        }
      }
      return answersTo(world, questions);
    });
  const expected = await answersAtEnd();
  const former = world.dice.pick(world.homes.slice(0, -1));
  const unbonding = await unbondingAt(world, former);
  await world.whileIdle(() => attack(world, former));
  const afterwards = await unbondingAt(world, former);
  if (world.isJudged(former) && unbonding.some((entry) => !afterwards.includes(entry))) {
    world.violate("unbonding is reset", `at ${former.name}`);
  }
  const found = await answersAtEnd();
  const changed = questions.filter((_, i) => found[i] !== expected[i]).map(({ name }) => name.replace(/\(.*/, ""));
  for (const view of new Set(changed)) world.violate("former contracts change an answer", view);
}
