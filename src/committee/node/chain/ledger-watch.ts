/**
 * Checks whether this validator's view of the ledger is good enough to sign (docs/protocol.md, section 10): endpoints
 * agree, new blocks arrive, and the clock matches their time. 60 s of clock skew are tolerated; larger differences are
 * reported.
 */
import type { FollowerHealth } from "../../../base/ledger/follower.js";
import type { Projection } from "../../../base/ledger/projection.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";

/** Milliseconds between two comparisons of the clock, each of which takes a request to the node. */
const COMPARISON_INTERVAL = 10_000;

export class LedgerWatch {
  readonly #projection: Pick<Projection, "genesis">;
  readonly #clock: Clock;
  /** The newest final block, and the time at which this process first saw it, in milliseconds. */
  #newest = { number: -1, since: -Infinity, timestamp: 0 };
  /** Seconds that the ledger took to finalise the blocks between the last two final ones. */
  #finality: number | undefined;
  #lastGoodLook = -Infinity;
  #clockAhead: number | undefined;
  #compared = -Infinity;

  constructor(projection: Pick<Projection, "genesis">, clock: Clock) {
    this.#projection = projection;
    this.#clock = clock;
  }

  /** Seconds from the time of the newest block, final or not, to this clock at the last comparison. */
  get clockAhead(): number | undefined {
    return this.#clockAhead;
  }

  /** Possible error of the clock: blocks are some seconds old when they arrive, and none is from the future. */
  get clockWarning(): string | undefined {
    const ahead = this.#clockAhead ?? 0;
    if (ahead < -CLOCK_SKEW_SECONDS) return clockBehind(-ahead);
    return ahead > CLOCK_SKEW_SECONDS ? clockAheadOf("the newest block", ahead) : undefined;
  }

  /** Warning that phases of key ceremonies end before this validator can act in them. */
  get finalityWarning(): string | undefined {
    const phase = Number(this.#projection.genesis?.parameters.phaseSeconds ?? Infinity);
    if (this.#finality === undefined || this.#finality < phase) return undefined;
    return `the ledger takes ${this.#finality} s to finalise a block, but a phase of this mesh's key ceremonies lasts only ${phase} s: this validator acts too late and is slashed`;
  }

  /** True also if the clock was set since the last comparison, and while it seems wrong. */
  get isComparisonDue(): boolean {
    return this.clockWarning !== undefined || Math.abs(this.#clock.now() - this.#compared) >= COMPARISON_INTERVAL;
  }

  /** @param time of the newest block, seconds since 1970; undefined if it could not be read */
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
      this.#newest = { number: finalised.number, since: now, timestamp: finalised.timestamp };
    }
    if (ok) this.#lastGoodLook = now;
    // Stop immediately: one of the endpoints is wrong.
    if (error?.code === "endpoints-disagree" || error?.code === "bad-proof") return error.message;
    const { genesis } = this.#projection;
    // Nothing is signed before the genesis was read.
    if (genesis === undefined || finalised === undefined) return undefined;
    // Within a head's lifetime no revocation is missed that a verifier would already know.
    const lifetime = Number(genesis.parameters.headLifetimeSeconds);
    if (now > this.#lastGoodLook + 1000 * lifetime) return error?.message ?? "the ledger does not respond";
    if (now > this.#newest.since + 1000 * lifetime) return "the ledger produces no blocks";
    const age = now / 1000 - finalised.timestamp;
    if (age > lifetime + CLOCK_SKEW_SECONDS) return clockAheadOf("the newest final block", age);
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
