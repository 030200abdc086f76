/**
 * Tracks the health of one endpoint in a pool, and logs each change. A faulty endpoint is "set aside" until it
 * recovers.
 */
import type { Clock } from "../../base/runtime/clock.js";
import { backoff } from "../../base/runtime/retry.js";
import type { Endpoint } from "../endpoint.js";
import { LedgerError, type LedgerErrorCode } from "../errors.js";
import { LAG_BLOCKS } from "../pruning.js";

export type Fault = "unreachable" | "slow" | "lagging" | "wrong";
/** The two heights of a chain that endpoints report. */
export type HeightKind = "newest" | "final";

export type EndpointState = {
  /** Scheme, host and port. */
  readonly endpoint: string;
  readonly state: "ok" | Fault;
  readonly cause: string | null;
};

export interface EndpointLog {
  warn(state: EndpointState, message: string): void;
  info?(state: EndpointState, message: string): void;
}

/** Errors that concern the endpoint as a whole. The others concern one request, such as a range that is too long. */
const FAULTS: Partial<Record<LedgerErrorCode, Fault>> = {
  refused: "unreachable",
  "not-json-rpc": "unreachable",
  "access-denied": "unreachable",
  "rate-limited": "unreachable",
  timeout: "slow",
  "wrong-chain": "wrong",
  "bad-answer": "wrong",
  "bad-header": "wrong",
  "bad-proof": "wrong",
  "logs-incomplete": "wrong",
};
const RETRY = { firstMilliseconds: 1_000, longestMilliseconds: 15_000 } as const;
/** An endpoint is lagging if it has not reached a block this long after a quorum did. */
const LAG_MS = 10_000;
/** The failure count for backoff is reset this long after the retry time. */
const MEMORY_MS = 60_000;

export function faultOf(error: unknown): Fault | undefined {
  return error instanceof LedgerError ? FAULTS[error.code] : undefined;
}

export class EndpointHealth {
  readonly endpoint: Endpoint;
  /** The number of requests in flight to this endpoint. */
  pending = 0;
  /**
   * Whether this endpoint's last block height arrived after the pool had decided. The next decision does not wait for
   * it.
   */
  isLate = false;
  /** A block number that the endpoint is known to have reached, or -1. */
  reached = -1;
  readonly #clock: Clock;
  readonly #log: EndpointLog;
  readonly #lacks = new Map<HeightKind, { readonly height: number; readonly since: number }>();
  #aside: { readonly fault: Fault; readonly cause: string; readonly kind: HeightKind | undefined } | undefined;
  /** The last block that both this endpoint and a quorum had finalised. */
  #final = 0;
  #failures = 0;
  #retryAt = -Infinity;

  constructor(endpoint: Endpoint, clock: Clock, log: EndpointLog) {
    this.endpoint = endpoint;
    this.#clock = clock;
    this.#log = log;
  }

  get fault(): Fault | undefined {
    return this.#aside?.fault;
  }

  get state(): EndpointState {
    return { endpoint: this.endpoint.label, state: this.fault ?? "ok", cause: this.#aside?.cause ?? null };
  }

  /** Whether the endpoint is set aside and due for a retry. */
  get isDue(): boolean {
    return this.#aside !== undefined && this.pending === 0 && this.#clock.now() >= this.#retryAt;
  }

  /** Stops using the endpoint until a retry succeeds. @param kind which block height is lagging, if any */
  setAside(fault: Fault, cause: string, kind?: HeightKind): void {
    const [now, isFirst] = [this.#clock.now(), this.#aside === undefined];
    this.#aside = { fault, cause, kind };
    // A node that has crashed may return with fewer blocks.
    this.reached = -1;
    if (now > this.#retryAt + MEMORY_MS) this.#failures = 0;
    if (now >= this.#retryAt) this.#retryAt = now + backoff(this.#failures++, RETRY);
    if (isFirst) this.#log.warn(this.state, `the ledger endpoint ${this.endpoint.label} is ${fault}: ${cause}`);
  }

  /**
   * Compares the endpoint's block height with the quorum's, and resumes using the endpoint if it has recovered.
   * @returns false if the endpoint lags behind the quorum
   */
  compare(kind: HeightKind, own: number, agreed: number): boolean {
    const now = this.#clock.now();
    const earlier = this.#lacks.get(kind);
    const lack = earlier !== undefined && own < earlier.height ? earlier : { height: agreed, since: now };
    this.#lacks.set(kind, lack);
    if (own < agreed && (agreed - own > LAG_BLOCKS || now - lack.since > LAG_MS)) {
      this.setAside("lagging", `its ${kind} block is ${own}, while others have ${agreed}`, kind);
      return false;
    }
    if (kind === "final" && own < this.#final) {
      // The finalised block went backwards, but the endpoint does not lag behind the others, so its response is still
      // used.
      this.setAside("lagging", `its final block has fallen back from ${this.#final} to ${own}`, kind);
      return true;
    }
    if (kind === "final") this.#final = Math.min(own, agreed);
    this.reached = own;
    // If the endpoint was set aside for one kind of height (newest or final) and this check is of the other kind, wait
    // longer before using it again: receiving new blocks does not show that it finalises them.
    const wait = (this.#aside?.kind ?? kind) === kind ? 0 : MEMORY_MS;
    if (this.#aside !== undefined && now >= this.#retryAt + wait) {
      this.#aside = undefined;
      this.#log.info?.(this.state, `the ledger endpoint ${this.endpoint.label} works again`);
    }
    return true;
  }
}
