/**
 * Collects the records that may differ between a mesh's former contracts and the next ones. The former contracts have
 * no change counter, so their events identify these records. Each stays marked until both contract sets agree on it.
 */
import { ZeroAddress } from "ethers";

import { entriesOf } from "../bitmap.js";
import { MeshRecords } from "../mesh-records.js";
import type { Projection } from "../projection.js";
import { type Comparison, type ShardRecords, WORD_BITS, obeysFormerKeys } from "./comparison.js";

/** Revocation words read in one call, at about 5,000 gas each. */
const WORDS_IN_CALL = 1_024;

/** A revocation that the committee has signed, as the former list has reported it. */
export interface SeenStatement {
  readonly transactionHash: string;
  readonly blockNumber: number;
  readonly entries: string;
}

export class Changes {
  readonly accounts = new Set<string>();
  /** Candidates that were removed at the former contracts up to the block of the move. */
  readonly removed = new Set<string>();
  readonly words = new Set<number>();
  /** Subjects by fleet. */
  readonly maps = new Map<bigint, Set<bigint>>();
  /** Limited scopes and device indexes by fleet. */
  readonly limits = new Map<bigint, Set<string | bigint>>();
  /** By digest. */
  readonly statements = new Map<string, SeenStatement>();
  /** Devices whose holds registrars have released on the new contracts, as a bit mask per word. */
  readonly released = new Map<number, bigint>();

  /** Marks every record that could differ, as a substitute for reading old events. */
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
    const isClosed = isMoved && rules.ignoresPredecessor;
    // A thief of retired keys can fill the former list with more events than a node returns.
    if (isClosed && !(await obeysFormerKeys(comparison))) return this.#readRemovals(comparison, from, to);
    // Read the argument by position, because its name `entries` collides with the array method.
    const revoked = await revocations.queryFilter(revocations.filters.Revoked, from, to);
    for (const { args, transactionHash, blockNumber } of rules.ignoresPredecessor ? revoked : []) {
      // Copies from even earlier contracts have no digest.
      if (BigInt(args[0]) !== 0n) this.statements.set(args[0], { transactionHash, blockNumber, entries: args[2] });
    }
    if (isClosed) return this.#readRemovals(comparison, from, to);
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
    // Later removals may be the work of retired keys.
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

  /** Reads what next contracts that copy no late records have released or left behind. */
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
