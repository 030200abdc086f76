/** Sends one move, updates what the model knows, and checks that the ledger was right to accept it. */
import { ZeroAddress, ZeroHash } from "ethers";

import { PARAMETERS } from "../mesh.js";
import { Actor, type Move, type Wish } from "./actor.js";
import { Reverted } from "./chain.js";
import { MOVES, type MoveName } from "./moves/all.js";
import { ceremonyAt } from "./moves/ceremony.js";
import { INTERNAL_MOVES } from "./moves/internal.js";
import { type Part, type Place, addressOf, isCompanion } from "./place.js";
import { type GroupKey, type Key, type Party, type Sent, type World, YEAR } from "./world.js";

/** Returns whether the ledger accepted the move. */
export async function act(world: World, party: Party, place: Place, move: MoveName, wish: Wish = {}): Promise<boolean> {
  const actor = new Actor(world, party, place, wish.from);
  // A move cannot be built if a view that it needs reverts.
  const built = await (MOVES[move] as Move)(actor, wish).catch((thrown: unknown) => {
    if (!(thrown instanceof Reverted)) throw thrown;
  });
  if (built === undefined) return false;
  const { to, data, value = 0n } = built;
  const sent = { move, place, keys: actor.keys, from: actor.from, to, data, value };
  if (party === world.honest) {
    world.seen.push(sent);
    await world.beforeHonest(sent);
  }
  return submit(world, party, sent, wish.account === undefined ? "" : ` for ${world.nameOf(wish.account)}`);
}

export async function submit(world: World, party: Party, sent: Sent, remark: string): Promise<boolean> {
  const { move, place, keys } = sent;
  const isAtHome = place === world.home || isCompanion(move.split(".")[0] as Part);
  const inForce = isAtHome ? [await world.groupKeyAt(world.home), await world.rootKeyAt(world.home)] : [];
  const isAccepted = await world.chain.send(sent);
  const signed = keys.length === 0 ? "" : ` with ${keys.map(({ name }) => name).join(" and ")}`;
  const step = `${world.nameOf(sent.from)}: ${move}${remark} at ${place.name}${signed}`;
  // Most of the adversary's moves are refused, and would hide the others.
  if (!isAccepted && party === world.honest) world.note(`  ${step}: ${await world.chain.errorOf(sent)}`);
  if (!isAccepted) return false;

  world.note(`  ${step}`);
  world.accepted.push(sent);
  if (isAtHome) checkAuthority(world, sent, inForce, step);
  await checkStake(world, sent, step);
  await checkSeats(world, sent, step);
  await checkDraw(world, sent, step);
  await learn(world, sent, step);
  return true;
}

/** Statements that decide nothing. Devices need them until the recovery ends, so keys that are declared stolen may sign. */
const SERVING: readonly string[] = [
  "revocations.postHead",
  "revocations.postCheckpoint",
  "rotation.postBeacon",
  "ceremony.activate",
] satisfies MoveName[];

function checkAuthority(world: World, { move, keys }: Sent, inForce: readonly (Key | undefined)[], step: string): void {
  if (keys.some((key) => !inForce.includes(key))) world.violate("key without authority is obeyed", step);
  const isByDeclared = keys.some((key) => (key as GroupKey).isDeclaredStolen);
  if (isByDeclared && !SERVING.includes(move)) world.violate("declared keys govern", step);
  const wasDeclared = (inForce[0] as GroupKey | undefined)?.isDeclaredStolen;
  if (move === "generations.activateRecovery" && wasDeclared && world.isRecoveringLoss) {
    world.violate("recovery of lost keys ends a theft", step);
  }
  if (move in INTERNAL_MOVES) world.violate("key without authority is obeyed", step);
}

/** A member's stake answers for it at the contracts in use, and at former ones only for the time before the move. */
async function checkStake(world: World, { move, place, from }: Sent, step: string): Promise<void> {
  if (!world.isJudged(place) || !world.homes.includes(place)) return;
  const next = world.homes[world.homes.indexOf(place) + 1];
  if (move === "ceremony.deal" && next === undefined) {
    if ((await place.registry.validator(from)).tlsPin === ZeroHash) world.violate("dealer has no stake", step);
  } else if (move === "registry.reportEquivocation" && next !== undefined) {
    const until = Number((await next.groupKeys.move()).time) + PARAMETERS.unbondingSeconds;
    if (world.chain.now > until) world.violate("former stake is slashed", step);
  }
}

/** No account is invited to two places or seated twice, and none takes office after its removal. */
async function checkSeats(world: World, { move, place }: Sent, step: string): Promise<void> {
  if (!world.isJudged(place) || !/^ceremony\.(advance|start)|\.(startRe|activate)/.test(move)) return;
  const accounts = (await ceremonyAt(place)).receivers.filter((account) => account !== ZeroAddress);
  if (new Set(accounts).size < accounts.length) world.violate("account has two seats", step);
  for (const account of move.includes(".activate") ? accounts : []) {
    const { operator } = await place.registry.validator(account);
    if (operator === ZeroHash) world.violate("removed validator takes office", step);
  }
}

/** Candidates that a freeze weighs in one call. With more, some may become eligible between its calls. */
const WEIGHED_AT_ONCE = 32n;

/** An epoch ends early only on the committee's request, and its draw includes every eligible candidate. */
async function checkDraw(world: World, { move, place }: Sent, step: string): Promise<void> {
  if (!world.isJudged(place) || !/^rotation\.(freeze|requestHandover)/.test(move)) return;
  const { groupKeys, registry, rotation } = place;
  const term = `${place.name} ${await groupKeys.epoch()}`;
  if (move === "rotation.requestHandover") return void world.endedTerms.add(term);
  const isEarly = world.chain.now < Number(await groupKeys.since()) + PARAMETERS.epochSeconds;
  if (isEarly && !world.endedTerms.has(term)) world.violate("epoch ends without a decision", step);
  const count = await registry.candidateCount();
  if (count > WEIGHED_AT_ONCE) return;
  // With the group key, the adversary can name its own account as the attestation log. No weight can be read then.
  if (![ZeroAddress, addressOf(place.attestations)].includes(await rotation.attestations())) return;
  for (let rank = 0n; rank < count; rank++) {
    const { account, weight } = await rotation.currentWeightOf(rank);
    if (weight === 0n || (await rotation.weightOf(rank)) !== 0n) continue;
    world.violate("candidate is left out of the draw", `${world.nameOf(account)}, by ${step}`);
  }
}

async function learn(world: World, { move, place }: Sent, step: string): Promise<void> {
  const { now } = world.chain;
  const requireRecent = (time = now) => {
    if (place === world.home && now - time > YEAR) world.violate("old request takes effect", step);
  };
  if (move === "recovery.requestRecovery") world.recoveryRequests.set(place, now);
  if (move === "anchor.replaceRoot") world.spareRequests.set(place, now);
  if (move === "anchor.completeRootReplacement") requireRecent(world.spareRequests.get(place));
  if (move.startsWith("recovery.") && place === world.home) {
    const key = (await world.groupKeyAt(place)) as GroupKey;
    // Once the keys are declared stolen, the request is the only way on, and must not expire.
    if (move !== "recovery.cancelRecovery" && !key.isDeclaredStolen) requireRecent(world.recoveryRequests.get(place));
    if (move === "recovery.startRecovery") world.isRecoveringLoss = !(await place.recovery.standing()).isCompromised;
    key.isDeclaredStolen ||= await isDeclared(place, move);
  }
  if (move === "groupKeys.takeOver" && place.from === world.home) world.homes.push(place);
  if (/\.activate/.test(move)) await shareKey(world, place, move);
}

/** Whether more than a third of the committee have declared a theft, or the ledger has acted on the declarations. */
async function isDeclared({ recovery, groupKeys }: Place, move: string): Promise<boolean> {
  const { number, isCompromised } = await recovery.standing();
  const seats = await recovery.declarations(number, await groupKeys.epoch());
  const count = seats.toString(2).replaceAll("0", "").length;
  return isCompromised && (move === "recovery.beginRecovery" || count > (await groupKeys.seats()) / 3n);
}

/** Gives the key in office to the parties that have enough of its shares. */
async function shareKey(world: World, place: Place, move: string): Promise<void> {
  const key = (await world.groupKeyAt(place)) as GroupKey;
  const { receivers } = await ceremonyAt(place);
  if (receivers.some((account) => world.honest.validators.includes(account))) key.holders.add(world.honest);
  if (!world.hasThreshold(world.adversary, receivers)) return;
  // A thief of the group key can pass it on to its own committee, and replace it, until a recovery.
  const isInherited = key.isStolen || (move === "generations.activateRekey" && world.stolen === "the group key");
  if (place === world.home && !isInherited) {
    world.violate("mesh is captured", `the adversary has the seats to sign with ${key.name}`);
  }
  key.holders.add(world.adversary);
  key.isStolen = true;
}
