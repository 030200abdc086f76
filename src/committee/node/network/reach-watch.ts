/**
 * Detects whether other validators can reach this one at its registered address. They call it regularly: members in
 * office send each other leases every ten seconds (`instance-lease.ts`), and probe every candidate at unpredictable
 * times (`probing.ts`). So missing calls show that it is unreachable.
 */
import type { Member } from "../../../ledger/members.js";
import type { Projection } from "../../../ledger/projection.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { CLASSES } from "../../../base/statements/classes.js";
import type { Caller } from "./caller.js";

/** Seconds without an incoming request after which a member in office is considered unreachable. */
const PATIENCE_IN_OFFICE = 120;
/**
 * Epochs without a probe after which a candidate is considered unreachable. If there are at most 64 candidates, all are
 * probed in the first part of each epoch.
 */
const PATIENCE_IN_EPOCHS = 2;

export interface ReachWatchOptions {
  readonly projection: Pick<Projection, "genesis" | "member" | "members" | "office">;
  /** Account of this validator. */
  readonly account: string;
  readonly clock: Clock;
  readonly log: Logger;
}

export class ReachWatch {
  readonly #options: ReachWatchOptions;
  /** When another validator last called, or else when monitoring began, in seconds since 1970. */
  #since: number;
  #wasReached = false;
  #calls = 0;
  #warning: string | undefined;
  /** The endpoint and timeout that are being monitored. The wait restarts when either changes. */
  #place = "";

  constructor(options: ReachWatchOptions) {
    this.#options = options;
    this.#since = seconds(options.clock);
  }

  /** Number of requests of other validators. */
  get calls(): number {
    return this.#calls;
  }

  /** Whether other validators reach this validator; null until a request arrives or the wait times out. */
  get isReached(): boolean | null {
    if (this.#warning !== undefined) return false;
    return this.#wasReached ? true : null;
  }

  /** Warning that no validator reaches this one, with the address. */
  get warning(): string | undefined {
    return this.#warning;
  }

  /** Called for each request, on any path. */
  called(caller: Caller): void {
    const { account, clock, log } = this.#options;
    if (caller.kind !== "validator" || caller.account.toLowerCase() === account.toLowerCase()) return;
    this.#calls++;
    if (this.#warning !== undefined) log.warn("other validators reach this one again");
    [this.#since, this.#wasReached, this.#warning] = [seconds(clock), true, undefined];
  }

  /**
   * Checks the time since the last call, with each block. @param mayAnswer whether this validator has its share and can
   * read the ledger
   */
  advance(mayAnswer: boolean): void {
    const { projection, account, clock, log } = this.#options;
    const member = projection.member(account);
    const now = seconds(clock);
    const patience = this.#patience(member);
    const place = `${member?.contact?.endpoint} ${patience}`;
    if (patience === undefined || !mayAnswer || place !== this.#place) {
      [this.#since, this.#place, this.#warning] = [now, place, undefined];
      return;
    }
    if (now <= this.#since + patience || this.#warning !== undefined) return;
    this.#wasReached = false;
    this.#warning = `no other validator has reached this one at ${member?.contact?.endpoint} for ${now - this.#since} s: check the registered address, port forwarding and firewalls`;
    log.error(this.#warning);
  }

  /** Returns the seconds in which a call is expected; undefined if none is. */
  #patience(member: Member | undefined): number | undefined {
    const { projection } = this.#options;
    const { genesis, office } = projection;
    if (genesis === undefined || office === undefined || member?.state !== "active") return undefined;
    const own = member.account.toLowerCase();
    if (office.committee.some((account) => account.toLowerCase() === own)) return PATIENCE_IN_OFFICE;
    const { epochSeconds, probesPerEpoch } = genesis.parameters;
    const isProbed = probesPerEpoch > 0n && projection.members().length <= CLASSES.inWord;
    return isProbed && epochSeconds > 0n ? PATIENCE_IN_EPOCHS * Number(epochSeconds) : undefined;
  }
}
