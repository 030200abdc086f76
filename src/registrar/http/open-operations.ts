/**
 * The operations in progress, and the requests that wait for them. An operation keeps its place until it ends, with or
 * without a client. A repetition takes no place, and leaves nothing behind when its client disconnects.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { HttpError } from "../../base/net/error-body.js";
import { tooManyRequests } from "../../base/net/server-errors.js";
import { type Clock, steadySeconds } from "../../base/runtime/clock.js";
import { IDEMPOTENCY_LIMITS } from "../idempotency/request-files.js";
import { fingerprintOf, keyReused } from "../idempotency/request-log.js";
import { LIMITS } from "./limits.js";
import type { Operation } from "./tokens.js";

export interface OperationRequest {
  /** The name of the token. */
  readonly caller: string;
  readonly key: string | undefined;
  readonly operation: Operation;
  /** Plain data that a repetition has to match. */
  readonly content: unknown;
  /** Whether the client has asked for 202, and so is often absent when its operation ends. */
  readonly isPolling: boolean;
  perform(): Promise<unknown>;
  /** Called if the operation that this request has started ends while no request waits. */
  onUnattended(outcome: Outcome): void;
}

export type Outcome = PromiseSettledResult<unknown>;
type Waiter = (outcome: Outcome | undefined) => void;

interface Running {
  readonly caller: string;
  readonly isRevocation: boolean;
  readonly fingerprint: string;
  /** Oldest first. These are callbacks, since a reaction to a promise cannot be removed. */
  readonly waiters: Set<Waiter>;
  readonly ended: Promise<void>;
}

interface Uncollected {
  readonly fingerprint: string;
  readonly outcome: PromiseRejectedResult;
  readonly expires: number;
}

export class OpenOperations {
  readonly #clock: Clock;
  /** By token and key; an operation without a key has a symbol. */
  readonly #running = new Map<string | symbol, Running>();
  /**
   * Failures that no client has received. The request log stores no errors, so a client that polls would otherwise
   * restart a failing operation forever. Any other client's repetition continues the operation, as does one whose entry
   * is lost. Results are not kept: they have secrets, and that log has them sealed.
   */
  readonly #uncollected = new BoundedMap<string | symbol, Uncollected>(LIMITS.uncollected);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Starts or joins the request's operation. Returns its outcome, or undefined once `signal` is aborted.
   * @throws SwarmkeepError `too-many-requests`, `overloaded`, `idempotency-key-reused`
   */
  async outcomeOf(request: OperationRequest, signal: AbortSignal): Promise<Outcome | undefined> {
    const { caller, key, operation, content, isPolling } = request;
    const id = key === undefined ? Symbol() : `${caller} ${key}`;
    const fingerprint = key === undefined ? "" : fingerprintOf([operation, content]);
    const kept = this.#uncollected.get(id);
    if (isPolling && kept?.fingerprint === fingerprint && steadySeconds(this.#clock) < kept.expires) {
      if (signal.aborted) return undefined;
      this.#uncollected.delete(id);
      return kept.outcome;
    }
    const running = this.#running.get(id) ?? this.#start(id, fingerprint, request);
    if (key !== undefined && running.fingerprint !== fingerprint) throw keyReused(key);
    if (signal.aborted) return undefined;
    return new Promise((resolve) => {
      const waiter: Waiter = (outcome) => {
        running.waiters.delete(waiter);
        resolve(outcome);
      };
      signal.addEventListener("abort", () => waiter(undefined), { once: true });
      if (running.waiters.add(waiter).size > 1) this.#limitRepetitions();
    });
  }

  /** Waits until no operation is in progress. */
  async ended(): Promise<void> {
    while (this.#running.size > 0) await Promise.all([...this.#running.values()].map(({ ended }) => ended));
  }

  #start(id: string | symbol, fingerprint: string, request: OperationRequest): Running {
    const { caller, key, operation } = request;
    const [isRevocation, waiters] = [operation === "revoke", new Set<Waiter>()];
    this.#expectRoom(caller, isRevocation);
    this.#uncollected.delete(id);
    const expires = steadySeconds(this.#clock) + IDEMPOTENCY_LIMITS.keptSeconds;
    const ended = Promise.allSettled([request.perform()]).then(([outcome]) => {
      this.#running.delete(id);
      if (waiters.size > 0) return waiters.forEach((waiter) => waiter(outcome));
      if (key !== undefined && outcome.status === "rejected")
        this.#uncollected.set(id, { fingerprint, outcome, expires });
      request.onUnattended(outcome);
    });
    const running = { caller, isRevocation, fingerprint, waiters, ended };
    this.#running.set(id, running);
    return running;
  }

  /** Each token has places for revocations, which neither other operations nor other tokens can take. */
  #expectRoom(caller: string, isRevocation: boolean): void {
    const alike = [...this.#running.values()].filter((one) => one.isRevocation === isRevocation);
    const [limit, what] = isRevocation
      ? [LIMITS.revocationsPerToken, "revocations"]
      : [LIMITS.openPerToken, "operations"];
    if (alike.filter((one) => one.caller === caller).length >= limit)
      throw tooManyRequests(1, `of this token at once: the limit is ${limit} ${what} in progress`);
    if (isRevocation || alike.length < LIMITS.open) return;
    throw new HttpError(`the registrar is working on ${LIMITS.open} operations, which is the limit`, {
      status: 503,
      kind: "network",
      code: "overloaded",
      advice: "Try again after the time in Retry-After.",
    });
  }

  /** A proxy may keep the connection of a client that has given up, so the oldest request yields to the newest. */
  #limitRepetitions(): void {
    const repeated = [...this.#running.values()].map(({ waiters }) => waiters).filter(({ size }) => size > 1);
    if (repeated.reduce((sum, { size }) => sum + size - 1, 0) <= LIMITS.repetitions) return;
    const [oldest] = repeated.reduce((most, one) => (one.size > most.size ? one : most));
    const reason = tooManyRequests(1, `wait for the same operations: the limit is ${LIMITS.repetitions} repetitions`);
    oldest?.({ status: "rejected", reason });
  }
}
