/**
 * Detects whether other validators can reach this one at its registered address. They call it regularly: members in
 * office send each other leases every ten seconds (`instance-lease.ts`), and probe every candidate at unpredictable
 * times (`probing.ts`). So missing calls show that it is unreachable.
 */
import type { Member } from "../../../base/ledger/members.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { CLASSES } from "../../../base/statements/classes.js";
import type { Caller } from "./caller.js";

/** Seconds without a call from any other member while this one is in office. */
const PATIENCE_IN_OFFICE = 120;
/**
 * Epochs without a probe of a candidate that is not in office: each epoch probes all of up to 64 candidates, in its
 * first part.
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
  /** Time of the last call by another validator, or of the start of waiting for one; seconds since 1970. */
  #since: number;
  #wasReached = false;
  #warning: string | undefined;
  /** Address and committee term for which calls are expected: a change starts the wait again. */
  #place = "";

  constructor(options: ReachWatchOptions) {
    this.#options = options;
    this.#since = seconds(options.clock);
  }

  /** Null until another validator has called, or should have. */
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
