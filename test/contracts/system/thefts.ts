/** What the adversary can get, and how the honest parties answer the theft of a key in force. */
import { removeValidator, replaceRegistrar, spareOf } from "./honest-steps.js";
import { registrarAt } from "./moves/registrar.js";
import type { Place } from "./place.js";
import { MOST_SEATS, Procedures } from "./procedures.js";
import { type GroupKey, STAKE, type World } from "./world.js";

export type Answer = (own: Procedures) => Promise<boolean>;
/** Takes a key, and returns the answer to that, if it needs one. */
type Theft = (world: World) => Promise<Answer | undefined>;

function takeGroupKey(world: World, key: GroupKey): void {
  key.holders.add(world.adversary);
  key.isStolen = true;
}

/** Replaces a key before the adversary gets it. */
async function retire(world: World, replace: Answer): Promise<void> {
  if (!(await persist(() => replace(new Procedures(world, world.honest)))))
    throw new Error("a key could not be replaced");
}

function takeAccount(world: World, role: "validators" | "registrars", account: string): void {
  const owned = world.honest[role];
  if (owned.includes(account)) world.adversary[role].push(...owned.splice(owned.indexOf(account), 1));
}

/** Tries an answer a few times, since the adversary may win a race. */
export async function persist(attempt: () => Promise<boolean>): Promise<boolean> {
  return (await attempt()) || (await attempt()) || attempt();
}

export const THEFTS = {
  nothing: async () => undefined,
  async "the group key"(world) {
    takeGroupKey(world, (await world.groupKeyAt(world.home)) as GroupKey);
    return async (own) => {
      if (!(await own.recover(true))) return false;
      await own.act("attestations.undoStolenDecisions");
      const { rotation, attestations } = own.place;
      // The log is as old as the first place. The honest parties never require attestation.
      const hasThiefsFleet = world.isJudged(world.homes[0] as Place) && (await attestations.validatorFleet()) !== 0n;
      const isSteered =
        hasThiefsFleet ||
        (await rotation.seats()) > MOST_SEATS ||
        (await rotation.attestations()) === world.adversary.sender;
      if (isSteered) world.violate("thief's settings outlast the recovery", own.place.name);
      return true;
    };
  },
  async "a retired group key"(world) {
    const key = (await world.groupKeyAt(world.home)) as GroupKey;
    await retire(world, (own) => (world.dice.chance(70) ? own.rekey() : own.recover(false)));
    takeGroupKey(world, key);
    return undefined;
  },
  async "the root key"(world) {
    (await world.rootKeyAt(world.home)).holders.add(world.adversary);
    return (own) => own.replaceRoot();
  },
  async "a replaced root key"(world) {
    const key = await world.rootKeyAt(world.home);
    await retire(world, (own) => own.replaceRoot());
    key.holders.add(world.adversary);
    return undefined;
  },
  async "the spare root key"(world) {
    (await spareOf(world)).key.holders.add(world.adversary);
    return (own) => own.replaceRoot();
  },
  async "the registrar's account"(world) {
    takeAccount(world, "registrars", await registrarAt(world.home));
    return replaceRegistrar;
  },
  async "a former registrar's account"(world) {
    const account = await registrarAt(world.home);
    await retire(world, replaceRegistrar);
    takeAccount(world, "registrars", account);
    return undefined;
  },
  async "a validator's account"(world) {
    const account = world.dice.pick(await world.home.groupKeys.committee());
    takeAccount(world, "validators", account);
    return async (own) => !(await world.home.registry.candidates()).includes(account) || removeValidator(own, account);
  },
  async "f + 1 candidates"(world) {
    const [honest, own] = [new Procedures(world, world.honest), new Procedures(world, world.adversary)];
    for (const account of world.adversary.validators.slice(0, 2)) {
      await honest.act("registry.admit", { account });
      // With this stake they are drawn almost every time.
      await own.act("registry.register", { from: account, value: 50n * STAKE });
    }
    return undefined;
  },
} satisfies Record<string, Theft>;

export type Loot = keyof typeof THEFTS;
