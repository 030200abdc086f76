/** Measures the response times of members, and decides in which order to ask them. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { byNearness } from "../../ca/core/nearness.js";

/** Time after which another member is asked as well: three times the usual response time, within these bounds. */
const PATIENCE_MILLISECONDS = { least: 750, most: 1_500 } as const;
/** Caps on a member's Retry-After. Honest members ask for seconds, or for minutes when they are overloaded. */
const MAXIMUM_REST_SECONDS = { usual: 60, overloaded: 300 } as const;
/** Probability of using a slow or failed member as the spare, to find out whether it has recovered. */
const SECOND_CHANCE = 0.25;
/** A response time is stored again once it has changed by this factor and this time, to spare flash memory. */
const NOTEWORTHY = { factor: 2, milliseconds: 100 } as const;

export interface MemberTimesOptions {
  /** Scope of the device. */
  readonly scope: string;
  /** Numbers in [0, 1), to spread devices over validators. */
  readonly random: () => number;
  /** Milliseconds of earlier answers by seat; `Infinity` for a member that failed. */
  readonly latencies: ReadonlyMap<number, number>;
}

export class MemberTimes {
  readonly #options: MemberTimesOptions;
  readonly #latencies: Map<number, number>;
  #stored: ReadonlyMap<number, number>;
  /** End of each member's Retry-After, in milliseconds since 1970, by account. */
  readonly #busyUntil = new Map<string, number>();
  /** End of each member's Retry-After for issuance only, after a full queue. Heads and revocations are not delayed. */
  readonly #putOffUntil = new Map<string, number>();

  constructor(options: MemberTimesOptions) {
    this.#options = options;
    this.#latencies = new Map(options.latencies);
    this.#stored = options.latencies;
  }

  get latencies(): ReadonlyMap<number, number> {
    return this.#latencies;
  }

  /** Returns the response times if they differ much from the stored ones, and then takes them as stored. */
  takeChanged(): ReadonlyMap<number, number> | undefined {
    const hasChanged = [...this.#latencies].some(([seat, time]) => {
      const stored = this.#stored.get(seat);
      if (stored === undefined) return true;
      const [less, more] = [Math.min(stored, time), Math.max(stored, time)];
      return more > Math.max(NOTEWORTHY.factor * less, less + NOTEWORTHY.milliseconds);
    });
    return hasChanged ? (this.#stored = new Map(this.#latencies)) : undefined;
  }

  /** Members with an endpoint, the nearest first. */
  order(members: readonly CommitteeMember[]): CommitteeMember[] {
    const { scope, random } = this.#options;
    const reachable = members.filter(({ endpoint }) => endpoint !== "");
    return byNearness(reachable, scope, this.#latencies, random);
  }

  /** Returns the members in random order. Those that failed or exceeded the patience follow, in their given order. */
  shuffled(members: readonly CommitteeMember[]): CommitteeMember[] {
    const [{ random }, { patience }] = [this.#options, this];
    return members
      .map((member) => ({ member, place: (this.#latencies.get(member.seat) ?? 0) < patience ? random() : 1 }))
      .toSorted((a, b) => a.place - b.place)
      .map(({ member }) => member);
  }

  /** Occasionally replaces the spare member by one that would not be asked. */
  withSecondChance(members: readonly CommitteeMember[], needed: number): readonly CommitteeMember[] {
    const { random } = this.#options;
    const left = members.slice(needed + 1);
    if (left.length === 0 || random() >= SECOND_CHANCE) return members;
    const chosen = left[Math.floor(random() * left.length)] as CommitteeMember;
    return [...members.slice(0, needed), chosen, ...members.slice(needed).filter((member) => member !== chosen)];
  }

  /** Milliseconds after which another member is asked as well. */
  get patience(): number {
    const { least, most } = PATIENCE_MILLISECONDS;
    const known = [...this.#latencies.values()].filter(Number.isFinite).sort((a, b) => a - b);
    return Math.min(most, Math.max(least, 3 * (known[known.length >> 1] ?? most)));
  }

  answered({ seat }: CommitteeMember, milliseconds: number): void {
    this.#latencies.set(seat, milliseconds);
  }

  failed({ seat }: CommitteeMember): void {
    this.#latencies.set(seat, Infinity);
  }

  /** Records a minimum time for a member whose answer is no longer awaited. */
  abandoned({ seat }: CommitteeMember, milliseconds: number): void {
    this.#latencies.set(seat, Math.max(milliseconds, this.#latencies.get(seat) ?? 0));
  }

  /** Records the Retry-After of a member. @param isPutOff whether it holds only for certificates */
  rest({ account }: CommitteeMember, seconds: number, now: number, isPutOff = false): void {
    const longest = isPutOff ? MAXIMUM_REST_SECONDS.overloaded : MAXIMUM_REST_SECONDS.usual;
    (isPutOff ? this.#putOffUntil : this.#busyUntil).set(bytesToHex(account), now + 1000 * Math.min(seconds, longest));
  }

  /** Drops Retry-After deadlines that lie beyond the maximum, which happens when the clock is set back. */
  forgetRestsAhead(now: number): void {
    for (const rests of [this.#busyUntil, this.#putOffUntil]) {
      for (const [name, end] of rests) if (end > now + 1000 * MAXIMUM_REST_SECONDS.overloaded) rests.delete(name);
    }
  }

  isAvailable(member: CommitteeMember, now: number, isIssuance = false): boolean {
    return this.#endOfRest(member, isIssuance) <= now;
  }

  #endOfRest({ account }: CommitteeMember, isIssuance: boolean): number {
    const name = bytesToHex(account);
    return Math.max(this.#busyUntil.get(name) ?? 0, isIssuance ? (this.#putOffUntil.get(name) ?? 0) : 0);
  }

  /**
   * Returns when `needed` members can be asked, in milliseconds since 1970; 0 if there are fewer members. Failed
   * members are included only if necessary: a member that is down has no Retry-After and would always seem available.
   */
  untilAvailable(members: readonly CommitteeMember[], needed: number, isIssuance = false): number {
    const answering = members.filter(({ seat }) => this.#latencies.get(seat) !== Infinity);
    const counted = answering.length >= needed ? answering : members;
    const times = counted.map((member) => this.#endOfRest(member, isIssuance)).sort((a, b) => a - b);
    return times[needed - 1] ?? 0;
  }
}
