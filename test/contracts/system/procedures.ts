/**
 * Procedures of several transactions. Either party may try any of them at any place, with the keys that it has. Each
 * reads the ledger after every call, because the other party may have acted in between, and returns whether it reached
 * its goal.
 */
import { ZeroAddress, ZeroHash } from "ethers";

import { Phase } from "../ceremony-fixture.js";
import { DAY, PARAMETERS, rootPoint } from "../mesh.js";
import { act } from "./act.js";
import type { Wish } from "./actor.js";
import { Stage, isRunning, takePart, wait, waitUntil } from "./duties.js";
import { type MoveName, namesOf } from "./moves/all.js";
import { Kind, ceremonyAt, hasSeat } from "./moves/ceremony.js";
import { COPYING_MOVES } from "./moves/open.js";
import { CONFIRMING_MOVES } from "./moves/validator.js";
import { type Place, type Release, deployPlace } from "./place.js";
import type { Key, Party, Spare, World } from "./world.js";

export const State = { None: 0n, Admitted: 1n, Active: 2n, Exiting: 3n, Exited: 4n } as const;

/** Attempts of a ceremony after which a party gives up. */
const MOST_ATTEMPTS = 3;
/** Enough to invite every candidate twice, in each attempt. */
const MOST_PHASES = 40;
const SEATS = PARAMETERS.committeeSize;
/** The largest committee that the honest parties choose. */
export const MOST_SEATS = 5n;

export async function deploy(world: World, party: Party, release: Release, from: Place | undefined): Promise<Place> {
  const [firstRoot] = world.rootKeys.values();
  const plan = { name: `place ${world.places.length + 1}`, release, deployer: party.sender, from };
  const place = await deployPlace(world.chain, { ...plan, root: rootPoint((firstRoot as Key).secret) });
  world.places.push(place);
  world.note(`  ${party.name}: deploys ${place.name}, of release ${release}`);
  return place;
}

export class Procedures {
  readonly world: World;
  readonly party: Party;
  readonly place: Place;

  constructor(world: World, party: Party, place: Place = world.home) {
    this.world = world;
    this.party = party;
    this.place = place;
  }

  act(move: MoveName, wish?: Wish): Promise<boolean> {
    return act(this.world, this.party, this.place, move, wish);
  }

  async stateOf(account: string): Promise<bigint> {
    return (await this.place.registry.validator(account)).state;
  }

  /** Returns the party's validators that may be drawn. */
  async eligible(): Promise<string[]> {
    const bits = await this.place.registry.eligibleAmong(this.party.validators);
    return this.party.validators.filter((_, i) => (bits >> BigInt(i)) & 1n);
  }

  /** Admits and registers a validator, a new one by default. */
  async enlist(known?: string): Promise<boolean> {
    if (!(await this.world.canSign(this.party, this.place))) return false;
    const account = known ?? (await this.world.newAccount(this.party, "validators"));
    await this.act("registry.admit", { account });
    return this.act("registry.register", { from: account });
  }

  /** Enlists validators until the party has `count` eligible ones. */
  async staff(count: number): Promise<void> {
    for (let missing = count - (await this.eligible()).length; missing > 0; missing--) await this.enlist();
  }

  /** Removes the other party's candidates. */
  async purge(): Promise<void> {
    for (const account of await this.place.registry.candidates()) {
      const { state, operator } = await this.place.registry.validator(account);
      if (this.party.validators.includes(account) || state === State.Exited || operator === ZeroHash) continue;
      await this.act("registry.remove", { account });
    }
  }

  /** Undoes settings that keep the party's candidates from being drawn. */
  async resetDraw(): Promise<void> {
    const { rotation, attestations } = this.place;
    if ((await rotation.seats()) > MOST_SEATS) await this.act("rotation.resize", { number: BigInt(SEATS) });
    if ((await rotation.attestations()) !== ZeroAddress || (await attestations.validatorFleet()) !== 0n) {
      await this.act("attestations.requireAttestedValidators", { number: 0n });
    }
  }

  /** Drives the running ceremony until it ends, or too many attempts have failed. */
  async finishCeremony(): Promise<boolean> {
    const { world, place } = this;
    const first = (await ceremonyAt(place)).status;
    for (let phases = 0; phases < MOST_PHASES; phases++) {
      if (place === world.home) await takePart(world, world.honest, place);
      await takePart(world, world.adversary, place);
      const before = await ceremonyAt(place);
      const { status } = before;
      if (status.ceremony !== first.ceremony || status.attempt >= first.attempt + BigInt(MOST_ATTEMPTS)) return false;
      if (!isRunning(status.phase)) return status.phase === Phase.Active;
      if (status.phase === Phase.Acknowledge && (await this.#activate(status.kind))) return true;
      if (await this.act("ceremony.advance")) continue;
      if ((await ceremonyAt(place)).status.phase !== status.phase) continue;
      await this.passDeadline(status);
      if (status.phase === Phase.Acknowledge) await this.#checkReplaced(before);
    }
    return false;
  }

  /** Ends a phase after its deadline. */
  async passDeadline({ phase, deadline }: { readonly phase: bigint; readonly deadline: bigint }): Promise<void> {
    await waitUntil(this.world, deadline + 1n);
    if (phase === Phase.Accept) await this.#loseSilentCandidate();
    await this.act("ceremony.advance");
  }

  /** Between two windows, a candidate that has not accepted may exit or be removed. */
  async #loseSilentCandidate(): Promise<void> {
    const { world, place } = this;
    const { honest, adversary, leavingDice } = world;
    const { status, receivers } = await ceremonyAt(place);
    const silent = receivers.filter((one, i) => one !== ZeroAddress && !hasSeat(status.accepted, i + 1));
    if (this.party !== honest || silent.length === 0 || !leavingDice.chance(70)) return;
    const account = leavingDice.pick(silent);
    const owner = honest.validators.includes(account) ? honest : adversary;
    if (leavingDice.chance(30)) await this.act("registry.remove", { account });
    else await act(world, owner, place, "registry.exit", { from: account });
  }

  async #activate(kind: bigint): Promise<boolean> {
    if (kind !== Kind.KeyReplacement) return this.act("ceremony.activate");
    return this.act(
      (await this.place.recovery.isUnderWay()) ? "generations.activateRecovery" : "generations.activateRekey",
    );
  }

  /** After the adversary's candidates have failed a handover, the next attempt must prefer others, if there are any. */
  async #checkReplaced(failed: Awaited<ReturnType<typeof ceremonyAt>>): Promise<void> {
    const { world, place } = this;
    const next = await ceremonyAt(place);
    const isRetry = next.status.kind === Kind.Resharing && next.status.attempt === 2n && failed.status.attempt === 1n;
    if (!isRetry || this.party !== world.honest || world.offline.size > 0 || world.stolen !== undefined) return;
    const stalling = failed.receivers.filter((account) => world.adversary.validators.includes(account));
    const drawn = await place.rotation.drawn(0, 256);
    const others = (await this.eligible()).filter((one) => drawn.includes(one) && !failed.receivers.includes(one));
    if (stalling.length === 0 || others.length < next.receivers.length) return;
    if (stalling.some((account) => !next.receivers.includes(account))) return;
    world.violate("stalling candidates are seated again", stalling.map((one) => world.nameOf(one)).join(", "));
  }

  /** Waits until a new committee has passed its probation, or reverts it. */
  async endProbation(): Promise<void> {
    const { world, place } = this;
    if (!(await place.groupKeys.inProbation())) return;
    const { head, until } = await place.groupKeys.probation();
    await waitUntil(world, await place.anchor.tickTime(head));
    if (world.offline.size === 0 && (await place.groupKeys.inProbation())) await this.act("revocations.postHead");
    if (!(await place.groupKeys.inProbation())) return;
    await waitUntil(world, until + 1n);
    await this.act("groupKeys.revertOffice");
  }

  /** Ends a running ceremony, a begun recovery and a probation, any of which may block other procedures. */
  async settle(): Promise<void> {
    if (isRunning((await ceremonyAt(this.place)).status.phase)) await this.finishCeremony();
    if (await this.place.recovery.isUnderWay()) await this.finishRecovery();
    await this.endProbation();
  }

  /** @param way `unfunded`: the party cannot pay for weights, and the adversary updates those that it chooses */
  async rotate(way?: "on request" | "unfunded"): Promise<boolean> {
    const { world, place } = this;
    const { groupKeys, rotation } = place;
    await this.settle();
    await this.staff(Number(await rotation.seats()));
    const isRequested = way === "on request" && (await this.act("rotation.requestHandover"));
    if (!isRequested) await waitUntil(world, (await groupKeys.since()) + DAY);
    const epoch = await groupKeys.epoch();
    await act(world, way === "unfunded" ? world.adversary : this.party, place, "rotation.refresh");
    while ((await this.act("rotation.freeze")) && !(await rotation.isFrozen())) world.note("the freeze continues");
    for (let block = 0; block < PARAMETERS.finalityBlocks; block++) await wait(world, 0);
    await this.act("rotation.postBeacon");
    await this.act("ceremony.startResharing");
    if (isRunning((await ceremonyAt(place)).status.phase)) await this.finishCeremony();
    return (await groupKeys.epoch()) > epoch;
  }

  async rekey(): Promise<boolean> {
    await this.settle();
    const generation = await this.place.groupKeys.generation();
    await this.act("generations.startRekey");
    if (isRunning((await ceremonyAt(this.place)).status.phase)) await this.finishCeremony();
    return (await this.place.groupKeys.generation()) > generation;
  }

  /** Asks for a recovery whose members are partly the party's validators, and partly new accounts. */
  async requestRecovery(isCompromised: boolean): Promise<boolean> {
    const { world, party } = this;
    if (!(await world.rootKeyAt(this.place)).holders.has(party)) return false;
    const known = await this.eligible();
    // From release 5 on, the root may name members that a thief has removed.
    for (const account of world.stolen === "the group key" && this.place.release >= 5 ? party.validators : []) {
      const { state, operator } = await this.place.registry.validator(account);
      if (state === State.Exiting && operator === ZeroHash) known.push(account);
    }
    const accounts = world.dice.shuffled(known).slice(0, world.dice.pick([0, 2, SEATS]));
    while (accounts.length < SEATS) accounts.push(await world.newAccount(party, "validators"));
    // The adversary may also name an honest account, which a recovery can change.
    if (party === world.adversary && world.dice.chance(50)) {
      const others = (await this.place.registry.candidates()).filter((one) => !party.validators.includes(one));
      accounts.push(...world.dice.shuffled(others).slice(0, 1));
    }
    const number = (await this.place.recovery.standing()).number + 1n;
    await this.act("recovery.requestRecovery", { accounts, isCompromised });
    const isNamed = (await this.place.recovery.members()).every((account) => accounts.includes(account));
    return isNamed && (await this.place.recovery.standing()).number === number;
  }

  async recover(isCompromised: boolean): Promise<boolean> {
    const { world, party, place } = this;
    if (!(await this.requestRecovery(isCompromised))) return false;
    const { number, until } = await place.recovery.standing();
    if (!isCompromised) await waitUntil(world, until + 1n);
    const isOwn = async () => (await place.recovery.standing()).number === number;
    // The ledger decides whose declaration counts. Members in office come first.
    const committee = await place.groupKeys.committee();
    const declarers = party.validators.toSorted(
      (a, b) => Number(committee.includes(b)) - Number(committee.includes(a)),
    );
    for (const from of isCompromised ? declarers : []) {
      if (!(await isOwn())) return false;
      if (!(await this.act("recovery.declareCompromise", { from }))) continue;
      await this.act("recovery.beginRecovery");
      if ((await place.recovery.standing()).stage !== Stage.Requested) break;
    }
    if (!(await isOwn())) return false;
    if ((await place.recovery.standing()).stage === Stage.Requested) await this.act("recovery.beginRecovery");
    return (await place.recovery.isUnderWay()) && this.finishRecovery();
  }

  async startRecovery(): Promise<void> {
    const { recovery } = this.place;
    if ((await recovery.standing()).stage === Stage.Requested) await this.act("recovery.beginRecovery");
    for (const from of await recovery.members()) {
      const isDue = this.party.validators.includes(from) && (await this.stateOf(from)) !== State.Active;
      if (isDue) await this.act("registry.register", { from });
    }
    await this.act("recovery.startRecovery");
  }

  async finishRecovery(): Promise<boolean> {
    const { groupKeys } = this.place;
    const generation = await groupKeys.generation();
    await this.startRecovery();
    const { status } = await ceremonyAt(this.place);
    if (status.kind === Kind.KeyReplacement && isRunning(status.phase)) await this.finishCeremony();
    return (await groupKeys.generation()) > generation;
  }

  async replaceRoot(spare?: Spare): Promise<boolean> {
    const { world, place } = this;
    const before = await world.rootKeyAt(place);
    if (await place.recovery.isUnderWay()) await this.finishRecovery();
    await this.act("anchor.replaceRoot", spare && { spare });
    const { until } = await place.anchor.waitingRoot();
    if (spare !== undefined && until !== 0n) {
      await waitUntil(world, until + 1n);
      await this.act("anchor.completeRootReplacement");
    }
    return (await world.rootKeyAt(place)) !== before;
  }

  async copy(): Promise<void> {
    for (const move of namesOf(COPYING_MOVES)) await this.act(move);
  }

  /** Moves the mesh to new contracts. @param meanwhile runs between the copying and the move itself */
  async move(release: Release, meanwhile?: () => Promise<unknown>): Promise<boolean> {
    const { world, party, place } = this;
    await this.settle();
    const successor = await deploy(world, party, release, place);
    const there = new Procedures(world, party, successor);
    await there.act("anchor.submitGenesis");
    // Operators compare the accepted genesis with theirs before they name the successor.
    const { recoverySeconds } = await successor.anchor.parameters();
    if (party === world.honest && recoverySeconds !== BigInt(PARAMETERS.recoverySeconds)) return false;
    await this.act("anchor.nameSuccessor", { successor });
    if (!(await successor.anchor.isSuccessor())) return false;
    await there.copy();
    const committee = await place.groupKeys.committee();
    for (const from of party.validators) {
      const isStaying = committee.includes(from) || (await this.stateOf(from)) === State.Active;
      if (isStaying && (await there.stateOf(from)) === State.Admitted) await there.act("registry.register", { from });
    }
    await meanwhile?.();
    if (!(await there.act("groupKeys.takeOver"))) {
      // There may be new grants to copy.
      await there.copy();
      await there.act("groupKeys.takeOver");
    }
    if ((await successor.groupKeys.epoch()) === 0n) return false;
    for (const from of committee.filter((member) => party.validators.includes(member))) {
      for (const move of namesOf(CONFIRMING_MOVES)) await there.act(move, { from });
    }
    // Release 4 copies late changes without votes.
    if (release === 4) await there.copy();
    for (const from of party.validators) {
      if ((await this.stateOf(from)) === State.Active) await this.act("registry.exit", { from });
    }
    return true;
  }
}
