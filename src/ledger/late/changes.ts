/**
 * Tracks the records that may need to be copied again when a mesh moves to new contracts (../late-records.ts).
 *
 * The old contracts (`former`) stay in use while the new ones (`next`) copy them, so a record can change after it was
 * copied. The old contracts have no change counter, so this file finds such records by their events, and marks them by
 * adding them to a set. The other files of this folder compare the marked records, and unmark those that agree.
 */
import { ZeroAddress } from "ethers";

import { entriesOf } from "../bitmap.js";
import { MeshRecords } from "../mesh-records.js";
import type { Projection } from "../projection.js";
import { type Comparison, type ShardRecords, WORD_BITS, obeysFormerKeys } from "./comparison.js";

/** Words of the revocation list (256 devices each) that one call reads, at about 5,000 gas a word. */
const WORDS_IN_CALL = 1_024;

/** A revocation signed by the committee, from a `Revoked` event of the old contracts. */
export interface SeenStatement {
  readonly transactionHash: string;
  readonly blockNumber: number;
  readonly entries: string;
}

export class Changes {
  /** Validators whose state may differ, for example because they were jailed or removed. */
  readonly accounts = new Set<string>();
  /** Candidates that were removed at the old contracts up to the block of the move. */
  readonly removed = new Set<string>();
  /** Numbers of the revocation list's words whose revocations or holds may differ. */
  readonly words = new Set<number>();
  /** Shard maps that may differ, by fleet. A map's subject is 0 for the whole fleet, or a device's index plus 1. */
  readonly maps = new Map<bigint, Set<bigint>>();
  /** Scopes and device indexes for which a registrar has ended a version of shards early, by fleet. */
  readonly limits = new Map<bigint, Set<string | bigint>>();
  /** Signed revocations that may have to be submitted to the new contracts too, by the statement's digest. */
  readonly statements = new Map<string, SeenStatement>();
  /** Devices whose holds registrars have released on the new contracts, as a bit mask per word. */
  readonly released = new Map<number, bigint>();

  /** Marks every record that could differ. Used when the events are so old that the node may have pruned them. */
  async markAll({ former }: Comparison, projection: Projection, shards: ShardRecords): Promise<void> {
    for (const [fleetId, subjects] of projection.stateOf(MeshRecords).subjects) {
      for (const subject of subjects) mark(this.maps, fleetId, subject);
    }
    for (const [fleetId, target] of shards.limited()) mark(this.limits, fleetId, target);
    for (const { account, jailedUntil, state } of projection.members()) {
      if (jailedUntil !== 0n || state === "exiting" || state === "exited") this.accounts.add(account);
    }
    // Also compare the old contracts' last committee. They can still jail its members, which the state does not show
    // after the move.
    for (const account of await former.groupKeys.committee()) if (account !== ZeroAddress) this.accounts.add(account);
    const words = Math.ceil(Number(await former.fleets.nextIndex()) / WORD_BITS);
    for (let first = 0; first < words; first += WORDS_IN_CALL) {
      const values = await former.revocations.effectiveRange(first, Math.min(WORDS_IN_CALL, words - first));
      for (const [i, value] of values.entries()) if (value !== 0n) this.words.add(first + i);
    }
  }

  /** Marks the records that the events of these blocks mention. */
  async read(comparison: Comparison, from: number, to: number): Promise<void> {
    const { former, rules, isMoved } = comparison;
    const { revocations } = former;
    // Such contracts copy nothing after the move, so only signed revocations and missed removals still matter.
    const hasStoppedCopying = isMoved && rules.ignoresPredecessor;
    // Skip revocations if the old contracts obey group keys that have since been replaced or disabled. A thief of those
    // keys could emit more events there than a node returns.
    if (hasStoppedCopying && !(await obeysFormerKeys(comparison))) return this.#readRemovals(comparison, from, to);
    // Read the argument by position, because its name `entries` collides with the array method.
    const revoked = await revocations.queryFilter(revocations.filters.Revoked, from, to);
    for (const { args, transactionHash, blockNumber } of rules.ignoresPredecessor ? revoked : []) {
      // A zero digest means that the old contracts copied this revocation in an earlier move, without a statement.
      if (BigInt(args[0]) !== 0n) this.statements.set(args[0], { transactionHash, blockNumber, entries: args[2] });
    }
    if (hasStoppedCopying) return this.#readRemovals(comparison, from, to);
    for (const { args } of [...revoked, ...(await revocations.queryFilter(revocations.filters.Held, from, to))]) {
      for (const { word } of entriesOf(args[2])) this.words.add(word);
    }
    await this.#readCandidates(comparison, from, to);
    await this.#readMaps(comparison, from, to);
    if (!rules.copiesLateRecords) await this.#readNext(comparison, from, to);
  }

  async #readCandidates(comparison: Comparison, from: number, to: number): Promise<void> {
    const { registry } = comparison.former;
    for (const { args } of await registry.queryFilter(registry.filters.Jailed, from, to)) {
      this.accounts.add(args.account);
    }
    if (comparison.rules.ignoresPredecessor) await this.#readRemovals(comparison, from, to);
  }

  async #readRemovals({ former: { registry }, next, isMoved }: Comparison, from: number, to: number): Promise<void> {
    // Ignore removals after the move: a thief of replaced group keys could have signed them.
    const last = isMoved ? Math.min(to, Number((await next.groupKeys.move()).blockNumber)) : to;
    if (from > last) return;
    for (const { args } of await registry.queryFilter(registry.filters.ValidatorRemoved, from, last)) {
      this.accounts.add(args.account);
      this.removed.add(args.account);
    }
  }

  async #readMaps({ former: { shards }, rules }: Comparison, from: number, to: number): Promise<void> {
    for (const { args } of [
      ...(await shards.queryFilter(shards.filters.MapAdopted, from, to)),
      ...(await shards.queryFilter(shards.filters.MapRotated, from, to)),
      ...(await shards.queryFilter(shards.filters.MapShortened, from, to)),
      ...(await shards.queryFilter(shards.filters.MapInvalidated, from, to)),
      ...(await shards.queryFilter(shards.filters.HoldersReplaced, from, to)),
    ]) {
      mark(this.maps, args.fleetId, args.subject);
    }
    if (!rules.ignoresPredecessor) return;
    for (const { args } of await shards.queryFilter(shards.filters.ScopeLimited, from, to)) {
      mark(this.limits, args.fleetId, args.scope);
    }
    for (const { args } of await shards.queryFilter(shards.filters.DeviceLimited, from, to)) {
      mark(this.limits, args.fleetId, args[1]);
    }
  }

  /**
   * Reads the events of new contracts whose release lacks `copiesLateRecords`. Notes the holds that were released
   * there, so that they are not reported as lost, and reports the devices that were registered too late to be copied.
   */
  async #readNext({ next: { revocations, fleets }, lost }: Comparison, from: number, to: number): Promise<void> {
    for (const { args } of await revocations.queryFilter(revocations.filters.Released, from, to)) {
      for (const { word, mask } of entriesOf(args[2])) this.released.set(word, (this.released.get(word) ?? 0n) | mask);
    }
    for (const { args } of await fleets.queryFilter(fleets.filters.AdoptionClosed, from, to)) {
      const [copied, end] = args;
      const first = Math.ceil(Number(copied) / WORD_BITS) * WORD_BITS;
      if (first >= end) continue;
      lost.push(
        `devices ${first} to ${end - 1n} were registered too late, and their certificates are valid until they expire: register them again`,
      );
    }
  }
}

function mark<T>(byFleet: Map<bigint, Set<T>>, fleetId: bigint, item: T): void {
  byFleet.set(fleetId, (byFleet.get(fleetId) ?? new Set<T>()).add(item));
}
