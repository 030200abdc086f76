/**
 * Checks whether this validator's view of the ledger is good enough to sign (docs/protocol/ledger.md, section 2):
 * endpoints agree, new blocks arrive, and the clock matches their time. 60 s of clock skew are tolerated; larger
 * differences are reported.
 */
import type { FollowerHealth } from "../../../ledger/follower.js";
import type { Projection } from "../../../ledger/projection.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";

/** Milliseconds between two comparisons of the clock, each of which takes a request to the node. */
const COMPARISON_INTERVAL = 10_000;

export class LedgerWatch {
  readonly #projection: Pick<Projection, "genesis">;
  readonly #clock: Clock;
  /** The newest final block, and the time at which this process first saw it, in milliseconds. */
  #newest = { number: -1, since: -Infinity, timestamp: 0 };
  /** The latest measured delay, in seconds, between a block's creation and its finalisation. */
  #finality: number | undefined;
  /** Time since which every block was finalised too slowly, in milliseconds. */
  #slowSince: number | undefined;
  #failing: { readonly reason: string; readonly count: number } | undefined;
  #lastGoodLook = -Infinity;
  #clockAhead: number | undefined;
  #compared = -Infinity;

  constructor(projection: Pick<Projection, "genesis">, clock: Clock) {
    this.#projection = projection;
    this.#clock = clock;
  }

  /** Seconds by which the local clock was ahead of the newest block, final or not, at the last comparison. */
  get clockAhead(): number | undefined {
    return this.#clockAhead;
  }

  /** A warning if the local clock seems wrong, judged by its distance from the newest block's timestamp. */
  get clockWarning(): string | undefined {
    const ahead = this.#clockAhead ?? 0;
    if (ahead < -CLOCK_SKEW_SECONDS) return clockBehind(-ahead);
    return ahead > CLOCK_SKEW_SECONDS ? clockAheadOf("the newest block", ahead) : undefined;
  }

  /** Why the ledger cannot be read, if a second attempt has failed too. */
  get failure(): string | undefined {
    return this.#failing !== undefined && this.#failing.count > 1 ? this.#failing.reason : undefined;
  }

  /**
   * A warning if finality is so slow that ceremony phases would end before this validator can act. Blocks also look
   * slow just after a halt or an outage, so the warning appears only once the delay has persisted for a whole phase.
   */
  get finalityWarning(): string | undefined {
    const phase = Number(this.#projection.genesis?.parameters.phaseSeconds ?? Infinity);
    if (this.#slowSince === undefined || this.#newest.since - this.#slowSince < 1000 * phase) return undefined;
    return `the ledger takes ${this.#finality} s to finalise a block, but a phase of this mesh's key ceremonies lasts only ${phase} s: this validator would act too late in a ceremony, and be slashed`;
  }

  /** Whether to compare the clock again: the interval has passed, the clock has jumped, or it still seems wrong. */
  get isComparisonDue(): boolean {
    return this.clockWarning !== undefined || Math.abs(this.#clock.now() - this.#compared) >= COMPARISON_INTERVAL;
  }

  /**
   * Compares the local clock with the chain's time.
   * @param time of the newest block, seconds since 1970; undefined if it could not be read
   */
  compare(time: number | undefined): void {
    if (time === undefined) return;
    this.#compared = this.#clock.now();
    this.#clockAhead = this.#compared / 1000 - time;
  }

  /** Processes the follower's state. @returns why nothing may be signed; undefined if signing is allowed */
  look({ ok, error, finalised }: FollowerHealth): string | undefined {
    const now = this.#clock.now();
    if (finalised !== undefined && finalised.number > this.#newest.number) {
      const { number, timestamp } = this.#newest;
      if (number >= 0) this.#finality = Math.round(now / 1000 - (this.#clockAhead ?? 0) - timestamp);
      const phase = Number(this.#projection.genesis?.parameters.phaseSeconds ?? Infinity);
      this.#slowSince = (this.#finality ?? 0) < phase ? undefined : (this.#slowSince ?? now);
      this.#newest = { number: finalised.number, since: now, timestamp: finalised.timestamp };
    }
    this.#failing = error && { reason: error.message, count: (this.#failing?.count ?? 0) + 1 };
    if (ok) this.#lastGoodLook = now;
    // Stop immediately: one of the endpoints is wrong.
    if (error?.code === "endpoints-disagree" || error?.code === "bad-proof" || error?.code === "logs-incomplete")
      return error.message;
    // Stop signing: the unreadable blocks may contain revocations.
    if (error?.code === "history-missing") return error.message;
    const { genesis } = this.#projection;
    // Nothing is signed before the genesis was read.
    if (genesis === undefined || finalised === undefined) return undefined;
    // Tolerate a stale view up to the freshness limit, since verifiers accept revocation data of that age too.
    const limit = freshnessSeconds(genesis.parameters);
    if (now > this.#lastGoodLook + 1000 * limit) return error?.message ?? "the ledger does not respond";
    if (now > this.#newest.since + 1000 * limit) return "the ledger produces no blocks";
    const age = now / 1000 - finalised.timestamp;
    if (age > limit + CLOCK_SKEW_SECONDS) return clockAheadOf("the newest final block", age);
    const ahead = Math.min(age, this.#clockAhead ?? age);
    return ahead < -CLOCK_SKEW_SECONDS ? clockBehind(-ahead) : undefined;
  }
}

function clockBehind(by: number): string {
  return `this machine's clock is ${seconds(by)} behind the time of the newest block: correct it`;
}

function clockAheadOf(block: string, age: number): string {
  return `${block} is ${seconds(age)} old according to this machine's clock: the clock is fast, or the ledger's node is behind`;
}

const seconds = (count: number): string => `${Math.round(count)} s`;
