/** What the honest parties do in the life of a mesh, including their own mishaps. A step may fail. */
import { ZeroAddress, ZeroHash } from "ethers";

import { PARAMETERS } from "../mesh.js";
import { Actor } from "./actor.js";
import { wait, waitUntil } from "./duties.js";
import { DEVICES, entriesOf, registrarAt } from "./moves/registrar.js";
import { nameRoot } from "./moves/root.js";
import { addressOf } from "./place.js";
import { Procedures, State } from "./procedures.js";
import { type Spare, type World, YEAR } from "./world.js";

export type Step = (own: Procedures, world: World) => Promise<unknown>;
export type Steps = Readonly<Record<string, Step>>;

/** Returns the spare of the root key in force, which is named first if there is none. */
export async function spareOf(world: World): Promise<Spare> {
  const root = await world.rootKeyAt(world.home);
  if (world.spare?.of !== root) world.spare = await nameRoot(new Actor(world, world.honest, world.home), true);
  return world.spare;
}

export async function removeValidator(own: Procedures, account: string): Promise<boolean> {
  await own.act("registry.remove", { account });
  if ((await own.stateOf(account)) <= State.Active) return false;
  own.world.decisions.push({
    name: `the removal of ${own.world.nameOf(account)}`,
    // An account that has only exited keeps its operator.
    holdsAt: async ({ registry }) => (await registry.validator(account)).operator === ZeroHash,
  });
  return true;
}

/** Gives fleet 1 to a new registrar, and cancels the former one's grant. */
export async function replaceRegistrar(own: Procedures): Promise<boolean> {
  const { world, place } = own;
  const { fleets } = place;
  const account = await world.newAccount(world.honest, "registrars");
  await own.act("fleets.giveGrant", { account });
  let number = await fleets.grantCount();
  while (number > 0n && (await fleets.grantOf(number)).registrar !== account) number--;
  const { grantId } = await fleets.fleetOf(1);
  await own.act("fleets.cancelGrant", { number: grantId });
  await own.act("fleets.transferFleet", { number });
  if ((await fleets.grantOf(grantId)).registrar !== ZeroAddress) return false;
  world.decisions.push({
    name: `the cancellation of grant ${grantId}`,
    holdsAt: async (there) => (await there.fleets.grantOf(grantId)).registrar === ZeroAddress,
  });
  return (await registrarAt(place)) === account;
}

/** Runs `work` with a random eligible validator, unless the mesh needs all of them. */
async function withSpareValidator(own: Procedures, work: (account: string) => Promise<unknown>): Promise<void> {
  const eligible = await own.eligible();
  if (eligible.length > PARAMETERS.committeeSize) await work(own.world.dice.pick(eligible));
}

/** Runs a procedure while some members are offline. They may be slashed for that. */
function withOutage(procedure: Step): Step {
  return async (own, world) => {
    await own.settle();
    const members = world.dice.shuffled(await world.home.groupKeys.committee()).slice(0, world.dice.pick([1, 2]));
    for (const account of members.filter((one) => world.honest.validators.includes(one))) {
      world.offline.add(account);
      world.atFault.add(account);
    }
    await procedure(own, world);
    world.offline.clear();
  };
}

/** Steps that take no time. They also happen in the middle of a move. */
export const QUICK_STEPS: Steps = {
  "a validator joins": (own) => own.enlist(),
  "a gateway applies": async (own, world) =>
    own.act("registry.admitDevice", { from: await world.newAccount(world.honest, "validators") }),
  "a validator adds stake": (own) => withSpareValidator(own, (from) => own.act("registry.addStake", { from })),
  "a validator exits": (own) => withSpareValidator(own, (from) => own.act("registry.exit", { from })),
  "a validator is removed": (own) => withSpareValidator(own, (account) => removeValidator(own, account)),
  "the registrar is replaced": replaceRegistrar,
  async "a device is revoked"(own, world) {
    const number = world.dice.pick(DEVICES);
    if (!(await own.act("revocations.revoke", { number }))) return;
    const [[word = 0n], [bit = 0n]] = entriesOf(number);
    world.decisions.push({
      name: `the revocation of device ${number}`,
      holdsAt: async ({ revocations }) => ((await revocations.revoked(word)) & bit) !== 0n,
    });
  },
  async "the registrar works"(own, { dice }) {
    const moves = ["shards.rotate", "shards.rotateDevice", "revocations.hold", "fleets.appendBatch"] as const;
    for (const move of moves) if (dice.chance(50)) await own.act(move);
  },
  "a customer pays": (_, world) =>
    new Procedures(world, world.honest, world.dice.pick(world.homes)).act("rewards.payIn"),
  "the committee is resized": (own, { dice }) => own.act("rotation.resize", { number: dice.pick([4n, 5n]) }),
};

export const move: Step = async (own, world) => {
  const { dice } = world;
  const isMoved = await own.move(world.target, async () => {
    for (const [name, step] of dice.shuffled(Object.entries(QUICK_STEPS)).slice(0, 3)) {
      world.note(`meanwhile ${name}`);
      await step(own, world);
    }
  });
  // A thief of the group key can undo any decision until the theft is answered.
  if (!isMoved || world.stolen === "the group key") return;
  for (const { name, holdsAt } of world.decisions) {
    if ((await holdsAt(own.place)) && !(await holdsAt(world.home))) world.violate("decision is lost in a move", name);
  }
  // Only this statement is signed in a domain that all places share, and may be used once.
  for (const sent of world.accepted.filter((one) => one.move === "registry.admitDevice" && one.place === own.place)) {
    const again = () => world.chain.send({ ...sent, to: addressOf(world.home.registry) });
    if (await world.chain.suppose(again)) world.violate("statement is used twice", sent.move);
  }
};

const loseKeys: Step = async (own, world) => {
  await own.endProbation();
  (await world.groupKeyAt(world.home))?.holders.delete(world.honest);
  for (const account of await world.home.groupKeys.committee()) world.atFault.add(account);
  return own.recover(false);
};

export const rotateAmongMany: Step = async (own) => {
  await own.staff(2 * PARAMETERS.committeeSize);
  await own.rotate();
};

export const SLOW_STEPS: Steps = {
  "the committee rotates": (own) => own.rotate(),
  "the committee rotates with enough candidates for two": rotateAmongMany,
  "the committee rotates on request": (own) => own.rotate("on request"),
  "the committee rotates without funds for weights": async (own) => (await own.enlist()) && own.rotate("unfunded"),
  "the committee rotates during an outage": withOutage(async (own) => (await own.rotate()) && own.endProbation()),
  "the keys are replaced": (own) => own.rekey(),
  "the keys are replaced during an outage": withOutage((own) => own.rekey()),
  "the keys are declared stolen and recovered": (own) => own.recover(true),
  "a recovery is requested and cancelled": async (own) =>
    (await own.requestRecovery(false)) && own.act("recovery.cancelRecovery"),
  "the root key is replaced": (own) => own.replaceRoot(),
  "the root certifies the keys": (own) => own.act("anchor.certifyKeys"),
  "the mesh moves": move,
  async "members are measured and paid"(own, world) {
    const { groupKeys } = world.home;
    await own.act("rewards.payIn");
    await waitUntil(world, (await groupKeys.since()) + BigInt(PARAMETERS.epochSeconds / 4));
    const members = (await groupKeys.committee()).filter((account) => world.honest.validators.includes(account));
    for (const move of ["measurement.commitReport", "measurement.revealReport"] as const) {
      for (const from of members) await own.act(move, { from });
      await wait(world, PARAMETERS.phaseSeconds + 1);
    }
    for (const move of ["measurement.settle", "reputation.credit", "rewards.allot"] as const) await own.act(move);
    await own.act("rewards.claim", { from: world.dice.pick(world.honest.validators) });
  },
  "time passes": (_, world) => wait(world, world.dice.pick([600, 2 * 86_400, 40 * 86_400, 2 * YEAR])),
};

/** The further steps rely on the root key or its spare alone, and so would be a second fault during a theft. */
export const ALL_STEPS: Steps = {
  ...SLOW_STEPS,
  "the keys are lost and recovered": loseKeys,
  "a validator is jailed and released": (own, world) =>
    withSpareValidator(own, async (from) => {
      world.atFault.add(from);
      await own.act("registry.reportEquivocation", { from });
      await wait(world, PARAMETERS.unbondingSeconds);
      await own.act("registry.unjail", { from });
    }),
  async "a theft is declared during a recovery of lost keys"(own, world) {
    if (!(await own.requestRecovery(false))) return;
    await wait(world, PARAMETERS.recoverySeconds + 1);
    await own.startRecovery();
    if (!(await own.requestRecovery(true))) return;
    const members = await own.place.groupKeys.committee();
    for (const from of members.filter((account) => world.honest.validators.includes(account))) {
      await own.act("recovery.declareCompromise", { from });
    }
    await own.settle();
  },
  async "a request is forgotten for years"(own, world) {
    if (world.dice.chance(70)) await own.requestRecovery(world.dice.chance(20));
    else await own.act("anchor.replaceRoot", { spare: await spareOf(world) });
    await wait(world, 3 * YEAR);
  },
  "the spare replaces the root key": async (own, world) => own.replaceRoot(await spareOf(world)),
  "a request for the spare is cancelled": async (own, world) =>
    (await own.act("anchor.replaceRoot", { spare: await spareOf(world) })) && own.act("anchor.cancelRootReplacement"),
};
