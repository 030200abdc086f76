/**
 * The projection is the state of a mesh, computed from contract events alone. The same events give the same state
 * however they are batched, so it can be rebuilt from logs and all members agree on it at each block. It continues
 * across a move (mesh-history.ts), where the new contracts start with the copied records. State on which signatures
 * depend can be read as of any block that `prune` has kept. Other state is available only for the latest block.
 */
import { ZeroAddress, toBeHex } from "ethers";

import { refill } from "../base/collections/maps.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import type { WeightInputs } from "../base/statements/weight.js";
import { deviceOfOperator } from "../base/statements/device-operator.js";
import { RevocationBitmap } from "./bitmap.js";
import {
  type Ceremonies,
  type CeremonyEvent,
  abandonCeremonies,
  addCeremonyEvent,
  pruneCeremonies,
} from "./ceremonies.js";
import type { MeshAddresses } from "./contracts.js";
import { type Batch, type Fleet, type Grant, batchHash, policyHash } from "./fleet-hashes.js";
import type { PartState } from "./part-state.js";
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import { History } from "./history.js";
import { MeasurementProjection } from "./measurement-projection.js";
import { RewardProjection } from "./reward-projection.js";
import { RotationProjection } from "./rotation-projection.js";
import { AttestationRules } from "./attestation-rules.js";
import { MissingWords } from "./late/missing-words.js";
import type { Contact, Member } from "./members.js";
import type { Horizon } from "./horizon.js";
import { type Office, Offices, type Takeover } from "./offices.js";
import { Registries } from "./registries.js";

export type Parameters = LedgerEventNamed<"GenesisAccepted">["args"]["parameters"];
export type PostedHead = LedgerEventNamed<"HeadPosted">["args"];
export type PostedCheckpoint = LedgerEventNamed<"CheckpointPosted">["args"];
export type { Batch, CeremonyEvent, Fleet, Grant, Office, PartState, Takeover };
export { batchHash, policyHash };

export interface GenesisFacts {
  readonly meshId: string;
  readonly parameters: Parameters;
  /** The block in which the mesh's genesis was accepted. Ticks are counted from its timestamp (ticks.ts). */
  readonly blockNumber: number;
}

/** The facts by which devices know a mesh. They come from its mesh file and its first contracts. */
export interface MeshIdentity {
  readonly mesh: Pick<MeshFile, "meshId" | "chainId" | "anchor" | "rootCertificate">;
  readonly addresses: Pick<MeshAddresses, "registry" | "revocations">;
}

export interface Slash {
  readonly account: string;
  /** 0 bad dealing, 1 bad complaint, 2 missing dealing, 3 equivocation. */
  readonly offence: bigint;
  readonly amount: bigint;
  readonly blockNumber: number;
}

/** An empty bit mask, for a revocation entry that specifies only a word number. */
const ZERO_MASK = "0".repeat(64);

/** A registrar's records may be dated the clock skew before its tenure begins, and as long after it ends. */
const TENURE_SECONDS = 2 * CLOCK_SKEW_SECONDS + 1;

export class Projection {
  /** Set by the reader, and not saved. Without it, no cross-certificate is in service. */
  identity: MeshIdentity | undefined;
  /** Time of the last block that was read, in seconds since 1970. Set by the reader, and not saved. */
  time = 0;

  genesis: GenesisFacts | undefined;
  successor: LedgerEventNamed<"SuccessorNamed">["args"] | undefined;
  /** The block in which the committee named the successor. */
  successorNamedIn: number | undefined;
  /** The newest cross-certificate of the group keys of each generation, DER in hex. */
  readonly certificates = new Map<bigint, string>();
  /** Every cross-certificate for each key generation, oldest first. */
  readonly certifications = new Map<bigint, readonly string[]>();
  /** Renewals and replacements of the root, in order. The contract has not parsed their certificates. */
  rootChanges: readonly LedgerEventNamed<"RootRenewed" | "RootReplaced">["args"][] = [];
  /** The generation in office, while the contracts accept none of its decisions. */
  disabledKeys: bigint | undefined;
  dissolution: { readonly beneficiary: string; readonly blockNumber: number } | undefined;
  readonly missingWords = new MissingWords();
  readonly grants = new Map<bigint, Grant>();
  readonly fleets = new Map<bigint, Fleet>();
  /** When a transferred fleet got its registrar, in seconds since 1970, if the reader has dated that transfer. */
  readonly registrarSince = new Map<bigint, number>();
  readonly bitmap = new RevocationBitmap();
  readonly measurement = new MeasurementProjection();
  readonly rewards = new RewardProjection();
  readonly rotation = new RotationProjection((rank, account) => this.weightInputsOf(rank, this.member(account)));
  readonly attestation = new AttestationRules();
  readonly ceremonies: Ceremonies = new Map();
  slashes: Slash[] = [];
  latestHead: PostedHead | undefined;
  latestCheckpoint: PostedCheckpoint | undefined;

  /** The ids of the key ceremonies that the root CA started as recoveries. */
  recoveries = new Set<bigint>();
  /** For each generation that a re-key created, the old group keys' signed statement on the new keys. */
  readonly successions = new Map<bigint, LedgerEventNamed<"KeysSucceeded">["args"]>();

  /** Caches of block timestamps, and of dealings by transaction hash. Nodes prune both. */
  readonly times = new Map<number, number>();
  readonly dealings = new Map<string, Uint8Array>();

  readonly #registries = new Registries();
  readonly #offices = new Offices();
  /** The group keys of each generation. */
  readonly #generations = new Map<bigint, Office>();
  /** Batches of all fleets, sorted by their first device index. */
  #batches: Batch[] = [];
  #nextIndex = new History<bigint>();
  /** The fleets as they were just before the last move, followed by the batches that earlier moves did not copy. */
  #formerFleets: ReadonlyMap<bigint, Fleet> = new Map();
  /** The registered feature states, keyed by their constructor. */
  readonly #parts = new Map<new () => PartState, PartState>();
  #isBegun = false;

  /** Registers a feature's state. @throws RangeError after the first event, which that state would have missed */
  register(State: new () => PartState): this {
    if (this.#isBegun) throw new RangeError(`${State.name} has to be registered before the first event`);
    if (!this.#parts.has(State)) this.#parts.set(State, new State());
    return this;
  }

  /** Returns a feature's state. @throws RangeError if it was not registered */
  stateOf<T extends PartState>(State: new () => T): T {
    const state = this.#parts.get(State);
    if (state instanceof State) return state;
    throw new RangeError(`${State.name} is not registered with this projection`);
  }

  /** Describes the first content in a feature's state that does not match its digest in the contracts. */
  partDifference(): string | undefined {
    return [...this.#parts.values()].map((state) => state.difference?.()).find(Boolean);
  }

  /** Applies the next event. */
  apply(event: LedgerEvent): void {
    this.#isBegun = true;
    this.#applyOwn(event);
    this.missingWords.apply(event);
    for (const state of this.#parts.values()) state.apply(event);
  }

  /**
   * Records the time of a transfer, before its event is applied. Another grant of the same account changes nothing. A
   * transfer that closely follows another is dated later, so that no record from before the first passes as a new one.
   */
  dateTransfer({ fleetId, registrar }: LedgerEventNamed<"FleetTransferred">["args"], time: number): void {
    if (this.fleets.get(fleetId)?.registrar === registrar) return;
    // Limited to `time`, or a series of transfers could keep the last registrar waiting for long.
    const previous = Math.min(time, this.registrarSince.get(fleetId) ?? -Infinity);
    this.registrarSince.set(fleetId, Math.max(time, previous + TENURE_SECONDS));
  }

  /** Discards history that no member needs any more (docs/protocol/ledger.md, section 2.2). */
  prune(horizon: Horizon): void {
    // Keep history back to the oldest kept ceremony, because replaying it needs the committee and rules from its start.
    const from = Math.min(horizon.block, horizon.officesFrom, pruneCeremonies(this.ceremonies, this.takeovers.at(-1)));
    for (const state of [this.#offices, this.#registries, this.attestation]) state.prune(from);
    this.slashes = this.slashes.filter(({ blockNumber }) => blockNumber > from);
    this.bitmap.prune(horizon.block);
    this.#nextIndex.prune(horizon.block);
    this.measurement.prune();
    this.rewards.prune();
    this.rotation.prune(this.office?.epoch ?? 0n);
    for (const state of this.#parts.values()) state.prune?.(horizon);
  }

  /** Returns the state without `times` and `dealings`. It is not a copy: encode it before the next event. */
  save() {
    const missingWords = this.missingWords.save();
    return {
      genesis: this.genesis,
      successor: this.successor,
      successorNamedIn: this.successorNamedIn,
      certifications: this.certifications,
      // Omitted while empty, since the format of signed snapshots is fixed.
      ...(this.rootChanges.length > 0 && { rootChanges: this.rootChanges }),
      ...(this.disabledKeys !== undefined && { disabledKeys: this.disabledKeys }),
      ...(this.dissolution && { dissolution: this.dissolution }),
      ...(missingWords && { missingWords }),
      ...(this.registrarSince.size > 0 && { registrarSince: this.registrarSince }),
      grants: this.grants,
      fleets: this.fleets,
      ceremonies: this.ceremonies,
      slashes: this.slashes,
      latestHead: this.latestHead,
      latestCheckpoint: this.latestCheckpoint,
      recoveries: this.recoveries,
      successions: this.successions,
      generations: this.#generations,
      nextIndex: this.#nextIndex,
      formerFleets: this.#formerFleets,
      registries: this.#registries.save(),
      offices: this.#offices.save(),
      bitmap: this.bitmap.save(),
      measurement: this.measurement.save(),
      rewards: this.rewards.save(),
      rotation: this.rotation.save(),
      attestation: this.attestation.save(),
      parts: Object.fromEntries([...this.#parts.values()].map((state) => [state.name, state.save()])),
    };
  }

  /**
   * Replaces the whole state, by default with the empty state. Saved states of unregistered features are ignored.
   * @throws RangeError if `saved` has no state for a registered feature
   */
  restore(saved: SavedProjection = this.#empty()): void {
    for (const state of this.#parts.values()) {
      if (!Object.hasOwn(saved.parts, state.name)) throw new RangeError(`it has no state of the part ${state.name}`);
      state.restore(saved.parts[state.name] as never);
    }
    this.#isBegun = true;
    [this.genesis, this.successor, this.successorNamedIn] = [saved.genesis, saved.successor, saved.successorNamedIn];
    [this.latestHead, this.latestCheckpoint] = [saved.latestHead, saved.latestCheckpoint];
    [this.slashes, this.recoveries] = [saved.slashes, saved.recoveries];
    [this.#nextIndex, this.#formerFleets] = [saved.nextIndex, saved.formerFleets];
    refill(this.certifications, saved.certifications);
    refill(
      this.certificates,
      new Map([...saved.certifications].map(([generation, all]) => [generation, all.at(-1) ?? ""])),
    );
    this.rootChanges = saved.rootChanges ?? [];
    [this.disabledKeys, this.dissolution] = [saved.disabledKeys, saved.dissolution];
    this.missingWords.restore(saved.missingWords);
    refill(this.grants, saved.grants);
    refill(this.fleets, saved.fleets);
    refill(this.registrarSince, saved.registrarSince ?? new Map<bigint, number>());
    refill(this.ceremonies, saved.ceremonies);
    refill(this.successions, saved.successions);
    refill(this.#generations, saved.generations);
    this.#batches = [...this.fleets.values()].flatMap(({ batches }) => batches).sort((a, b) => Number(a.base - b.base));
    this.#registries.restore(saved.registries);
    this.#offices.restore(saved.offices);
    this.bitmap.restore(saved.bitmap);
    this.measurement.restore(saved.measurement);
    this.rewards.restore(saved.rewards);
    this.rotation.restore(saved.rotation);
    this.attestation.restore(saved.attestation);
    this.times.clear();
    this.dealings.clear();
  }

  #empty(): SavedProjection {
    const empty = new Projection();
    for (const State of this.#parts.keys()) empty.register(State);
    return empty.save();
  }

  #applyOwn(event: LedgerEvent): void {
    const block = event.blockNumber;
    switch (event.name) {
      case "GenesisAccepted": {
        const { meshId, parameters } = event.args;
        if (this.genesis !== undefined) this.#onMove(block);
        // After a move, keep the block of the mesh's first genesis. Ticks are counted from it, so their numbering
        // continues.
        this.genesis = { meshId, parameters, blockNumber: this.genesis?.blockNumber ?? block };
        return;
      }
      case "KeysCertified": {
        const { generation, certificate } = event.args;
        this.certificates.set(generation, certificate);
        this.certifications.set(generation, [...(this.certifications.get(generation) ?? []), certificate]);
        return;
      }
      case "RootRenewed":
      case "RootReplaced":
        this.rootChanges = [...this.rootChanges, event.args];
        return;
      case "KeysSucceeded":
        this.successions.set(event.args.generation, event.args);
        return;
      case "RecoveryStarted":
        this.recoveries.add(event.args.ceremony);
        return;
      case "KeysDisabled":
        this.disabledKeys = event.args.generation;
        return;
      case "Dissolved":
        this.dissolution = { beneficiary: event.args.beneficiary, blockNumber: block };
        return;
      case "WitnessRecorded":
      case "RootReplacementRequested":
      case "RootReplacementCancelled":
      case "RecoveryRequested":
      case "RecoveryCancelled":
      case "CompromiseDeclared":
      case "RecoveryBegun":
      case "RekeyStarted":
        // These events are not tracked. Callers read that state from the contract, and members follow the ceremony's
        // own events.
        return;
      case "SuccessorNamed":
        this.successor = event.args;
        this.successorNamedIn = block;
        return;
      case "OfficeTaken":
        this.#offices.take(event.args, block);
        this.#generations.set(event.args.generation, event.args);
        if (event.args.generation !== this.disabledKeys) this.disabledKeys = undefined;
        return;
      case "ProbationBegan":
        this.#offices.beginProbation(event.args.head);
        return;
      case "GrantGiven":
        this.grants.set(event.args.grantId, event.args);
        return;
      case "GrantAdopted":
        // Keep the originally granted amounts. Only the contract tracks the remaining budget.
        return this.#setRegistrar(event.args.grantId, event.args.registrar);
      case "GrantCancelled":
        return this.#setRegistrar(event.args.grantId, ZeroAddress);
      case "FleetAdopted": {
        const former = this.#formerFleets.get(event.args.fleetId);
        return this.#putUnder(former && { ...former, batches: [] }, event.args.grantId);
      }
      case "FleetTransferred":
        return this.#putUnder(this.fleets.get(event.args.fleetId), event.args.grantId);
      case "AdoptionClosed":
        this.#nextIndex.set(block, event.args.nextIndex);
        return;
      case "HeadPosted":
        this.latestHead = event.args;
        return;
      case "CheckpointPosted":
        this.latestCheckpoint = event.args;
        return;
      case "FleetRegistered":
      case "BatchAppended":
        this.#applyFleet(event);
        return;
      case "Revoked":
      case "Held":
      case "Released":
        this.#applyRevocation(event);
        return;
      case "AttestationHeld":
      case "AttestationReleased":
        this.bitmap.changeUnattested(block, event.args.entries, event.name === "AttestationHeld");
        return;
      case "CandidateTaken":
      case "FleetOffered":
      case "EIP712DomainChanged":
      case "OfficeReverted":
        return;
      default:
        if (event.contract === "registry") this.#applyMember(event);
        else if (event.contract === "rotation") this.rotation.apply(event);
        else if (event.contract === "measurement" || event.contract === "reputation") this.measurement.apply(event);
        else if (event.contract === "rewards") this.rewards.apply(event);
        else if (event.contract === "attestations") this.attestation.apply(event);
        else if (event.contract !== "shards") addCeremonyEvent(this.ceremonies, event);
    }
  }

  /** The committee in office at the end of `block`; undefined before the first. */
  officeAt(block: number): Office | undefined {
    return this.#offices.at(block);
  }

  /**
   * Returns how a committee took office: its predecessor, the block, and the head that ends its probation. That head is
   * undefined for the first committee and for a reinstated committee, which have no probation.
   */
  takeoverOf(office: Office): Takeover | undefined {
    return this.#offices.takeovers.findLast((takeover) => takeover.office === office);
  }

  /** Returns a committee's position among all committees, counting from 1 and including pruned committees. */
  termOf(office: Office): number {
    return this.#offices.numberOf(office);
  }

  get takeovers(): readonly Takeover[] {
    return this.#offices.takeovers;
  }

  /** Returns the committees that have not been pruned, oldest first. */
  offices(): readonly Office[] {
    return this.#offices.all();
  }

  get office(): Office | undefined {
    return this.#offices.latest;
  }

  /** Keys of a generation, as held by its newest committee. */
  generation(generation: bigint): Office | undefined {
    return this.#generations.get(generation);
  }

  /** State of a candidate at the end of `block`. */
  memberAt(account: string, block: number): Member | undefined {
    return this.#registries.memberAt(account, block);
  }

  /** The block of the last move to other contracts; 0 if there was none. */
  get movedIn(): number {
    return this.#registries.since;
  }

  member(account: string): Member | undefined {
    return this.memberAt(account, Infinity);
  }

  /** Pins of all TLS keys that a validator has had, in hex, including the current one. */
  tlsPins(account: string): readonly string[] {
    return this.#registries.tlsPins(account);
  }

  /** Each pair of address and TLS key that a validator has had from the end of `block` on, the oldest first. */
  contactsSince(account: string, block: number): readonly Contact[] {
    return this.#registries.contactsSince(account, block);
  }

  /** All candidates in the order of their admission, in their current state. */
  members(): readonly Member[] {
    return this.membersAt(Infinity);
  }

  /** All candidates in the order of their admission, in their state at the end of `block`. */
  membersAt(block: number): readonly Member[] {
    return this.#registries.membersAt(block);
  }

  /**
   * Returns why a candidate has no weight in the committee draw, or undefined if it is eligible
   * (`Rotation.currentWeightOf`).
   * @param block evaluates the state at the end of this block; by default the latest state
   */
  barOf({ account, state, jailedUntil, stake, operator }: Member, block?: number): string | undefined {
    if (state === "admitted") return "it was admitted but had not registered";
    if (state !== "active") return `it was ${state}`;
    if (jailedUntil !== 0n) return "it was in jail";
    const device = deviceOfOperator(operator);
    if (device !== undefined && this.bitmap.isBarred(device, block)) return `its device ${device} was revoked or held`;
    if (this.#lacksAttestation(account, device, block)) return "it was not attested";
    const minimumStake = this.genesis?.parameters.minimumStake ?? 1n;
    return 2n * stake < minimumStake ? "it had less than half of the minimum stake" : undefined;
  }

  /** Inputs from which `Rotation.refresh` computes the weight of a candidate, in their current state. */
  weightInputsOf(rank: number, member: Member | undefined): WeightInputs {
    const minimumStake = this.genesis?.parameters.minimumStake ?? 1n;
    return {
      stake: member !== undefined && this.barOf(member) === undefined ? member.stake : 0n,
      minimumStake,
      quality: this.measurement.qualityOf(rank),
      reputation: this.measurement.scoreOf(member?.account ?? ""),
    };
  }

  /** One more than the highest index allocated at the end of `block`; 0 before the first batch. */
  nextIndexAt(block: number): bigint {
    return this.#nextIndex.at(block) ?? 0n;
  }

  /** The batch that contains a device index. */
  batchOf(index: bigint): Batch | undefined {
    let low = 0;
    let high = this.#batches.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#batches[middle]?.base ?? 0n) <= index) low = middle + 1;
      else high = middle;
    }
    const batch = this.#batches[low - 1];
    return batch !== undefined && index < batch.base + batch.count ? batch : undefined;
  }

  /** Returns the batches that a move did not copy, with their fleets. Their devices may have unexpired certificates. */
  uncopiedFleets(): Fleet[] {
    return [...this.#formerFleets.values()].flatMap((fleet) => {
      const batches = fleet.batches.filter(({ base }) => this.batchOf(base) === undefined);
      return batches.length === 0 ? [] : [{ ...fleet, batches }];
    });
  }

  /** Returns all fleets whose devices may have unexpired certificates. */
  fleetsWithUncopied(): Fleet[] {
    return [...this.fleets.values(), ...this.uncopiedFleets()];
  }

  /** Number of words of the revocation list in a head at `block`: max(1, ceil(nextIndex / 256)). */
  wordCountAt(block: number): number {
    return Math.max(1, Math.ceil(Number(this.nextIndexAt(block)) / 256));
  }

  /**
   * Whether an urgent head is due: the set of revoked or held devices, or the number of allocated indexes, differs
   * between two blocks.
   */
  listDiffers(fromBlock: number, toBlock: number): boolean {
    return this.nextIndexAt(fromBlock) !== this.nextIndexAt(toBlock) || this.bitmap.differs(fromBlock, toBlock);
  }

  /**
   * Prepares for a move, before the new contracts' events are applied. Clears the state that those events will supply
   * again, such as the candidates and fleets. Keeps the state that a move does not copy, or that is still read from the
   * old contracts.
   */
  #onMove(block: number): void {
    this.successor = undefined;
    this.successorNamedIn = undefined;
    this.#registries.begin(block);
    const former = new Map(this.fleets);
    for (const fleet of this.uncopiedFleets()) {
      // Append, because `#applyFleet` finds a copied batch by its position.
      const copied = former.get(fleet.fleetId);
      former.set(fleet.fleetId, copied ? { ...copied, batches: [...copied.batches, ...fleet.batches] } : fleet);
    }
    this.#formerFleets = former;
    this.fleets.clear();
    this.#batches = [];
    this.missingWords.onMove(this.bitmap, block);
    const words = this.bitmap.touchedWords().map((word) => toBeHex(word, 4).slice(2) + ZERO_MASK);
    this.bitmap.change(block, `0x${words.join("")}`, () => ({ revoked: 0n, held: 0n }));
    for (const state of this.#parts.values()) state.onMove?.();
    this.rotation.onMove(this.office?.epoch ?? 0n);
    this.measurement.onMove();
    this.rewards.onMove();
    abandonCeremonies(this.ceremonies);
  }

  #lacksAttestation(account: string, device: number | undefined, block = Infinity): boolean {
    const from = this.rotation.followsAttestationsFrom;
    if (from === undefined || from > block || this.attestation.requirementAt(block) === undefined) return false;
    if (device === undefined) return true;
    return !this.attestation.isConfirmed(account, device, block) || this.bitmap.isUnattested(device, block);
  }

  #applyMember(event: Extract<LedgerEvent, { contract: "registry" }>): void {
    this.#registries.apply(event);
    if (event.name !== "Slashed") return;
    const { account, offence, amount } = event.args;
    this.slashes.push({ account, offence, amount, blockNumber: event.blockNumber });
  }

  #setRegistrar(grantId: bigint, registrar: string): void {
    const grant = this.grants.get(grantId);
    if (grant === undefined || grant.registrar === registrar) return;
    this.grants.set(grantId, { ...grant, registrar });
    for (const fleet of this.fleets.values()) if (fleet.grantId === grantId) this.#putUnder(fleet, grantId);
  }

  #putUnder(fleet: Omit<Fleet, "grantId" | "registrar"> | undefined, grantId: bigint): void {
    const registrar = this.grants.get(grantId)?.registrar ?? "";
    if (fleet !== undefined) this.fleets.set(fleet.fleetId, { ...fleet, grantId, registrar });
  }

  #applyFleet(event: LedgerEventNamed<"FleetRegistered" | "BatchAppended">): void {
    if (event.name === "FleetRegistered") {
      const { fleetId, grantId, policy } = event.args;
      return this.#putUnder({ fleetId, policy, policyHash: policyHash(policy), batches: [] }, grantId);
    }
    const adopted = this.#formerFleets.get(event.args.fleetId)?.batches[Number(event.args.batch)];
    const isAdopted = adopted !== undefined && batchHash(adopted) === batchHash(event.args);
    const batch: Batch = isAdopted ? adopted : { ...event.args, blockNumber: event.blockNumber };
    const fleet = this.fleets.get(batch.fleetId);
    if (fleet !== undefined) this.fleets.set(batch.fleetId, { ...fleet, batches: [...fleet.batches, batch] });
    this.#batches.push(batch);
    this.#nextIndex.set(event.blockNumber, batch.base + batch.count);
  }

  #applyRevocation(event: LedgerEventNamed<"Revoked" | "Held" | "Released">): void {
    if (event.name === "Revoked") this.bitmap.explain(event.args.entries, Number(event.args.reason));
    this.bitmap.change(event.blockNumber, event.args.entries, ({ revoked, held }, mask) => {
      if (event.name === "Revoked") return { revoked: revoked | mask, held };
      return { revoked, held: event.name === "Held" ? held | mask : held & ~mask };
    });
  }
}

export type SavedProjection = ReturnType<Projection["save"]>;
