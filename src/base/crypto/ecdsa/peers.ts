/**
 * A committee as seen by the party that coordinates a signature ("owner") or a key sharing ("proposer"): the members'
 * term keys, their faults, and the order in which to ask them. A "run" is one signature or sharing, with its retries.
 */
import { Refusal } from "../../encoding/refusal.js";
import type { PublicEngine } from "./engine.js";
import { TooFewMembers } from "./errors.js";
import { type Answer, decodeEcdsaAnswer, encodeEcdsaRequest, type Request, type Step } from "./messages.js";
import { type TermKey, verifyTermKey } from "./term-keys.js";
import type { Fault, Term, Transport } from "./types.js";

/** Time for which a seat that was silent or refused is asked only if the others are too few. */
export const DEMOTION_MS = 60_000;

export interface PeersOptions {
  readonly engine: PublicEngine;
  readonly term: Term;
  readonly ask: Transport;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** The seat that is asked first, usually the caller's own seat. The others follow in cyclic order. */
  readonly first?: number | undefined;
  /** All seats in the order in which they are asked, in place of `first`. */
  readonly order?: readonly number[];
  /** A cache of verified term keys, for callers that keep it longer than this object. */
  readonly termKeys?: Map<number, TermKey>;
  onFault?(fault: Fault): void;
  /**
   * Called before blame starts; throws to abort the run instead. The owner uses it to stay below the signers' rate
   * limit for blame, because refusals by honest signers would hide the cheater.
   */
  admitBlame?(): void;
}

/** The coordinator's knowledge of a committee. It lasts for one term, and concurrent runs share it. */
export class Peers {
  readonly engine: PublicEngine;
  readonly term: Term;
  readonly ask: Transport;
  /** The last verified term key of each seat. */
  readonly termKeys: Map<number, TermKey>;
  readonly #options: PeersOptions;
  readonly #cheaters = new Map<number, Fault>();
  readonly #demotedUntil = new Map<number, number>();
  /** Settles when the blame under way has ended; never rejects. */
  #blame: Promise<void> | undefined;
  #blames = 0;

  constructor(options: PeersOptions) {
    this.engine = options.engine;
    this.term = options.term;
    this.ask = options.ask;
    this.termKeys = options.termKeys ?? new Map();
    this.#options = options;
  }

  /** Proven faults, whose seats are not asked again. */
  get cheaters(): readonly Fault[] {
    return [...this.#cheaters.values()];
  }

  /** Returns all seats except proven cheaters. Seats that failed recently come last, ordered by the time of failure. */
  preferred(): number[] {
    const { n } = this.term;
    const now = this.#options.now();
    const rank = (seat: number): number => Math.max(this.#demotedUntil.get(seat) ?? now, now);
    const { first = 1, order = Array.from({ length: n }, (_, i) => ((first - 1 + i) % n) + 1) } = this.#options;
    return order.filter((seat) => !this.#cheaters.has(seat)).sort((one, other) => rank(one) - rank(other));
  }

  /** Number of completed runs of the blame protocol. */
  get blames(): number {
    return this.#blames;
  }

  /**
   * Runs the blame protocol, unless it is running already or has run since the signers were chosen. Concurrent
   * signatures fail because of the same cheater, so identifying it once is enough.
   * @param since the value of `blames` before the signers were chosen
   */
  async blameOnce(since: number, blame: () => Promise<void>): Promise<void> {
    if (this.#blame !== undefined || this.#blames !== since) return this.#blame;
    this.#options.admitBlame?.();
    const running = blame().finally(() => {
      this.#blame = undefined;
      this.#blames++;
    });
    this.#blame = running.catch(() => undefined);
    return running;
  }

  record(fault: Fault): void {
    if (fault.isProven) this.#cheaters.set(fault.seat, fault);
    else this.#demotedUntil.set(fault.seat, this.#options.now() + DEMOTION_MS);
    this.#options.onFault?.(fault);
  }
}

/** Tracks the faults during one signature or key sharing. A faulty seat is not asked again, so every run terminates. */
export class Run {
  readonly peers: Peers;
  readonly #signal: AbortSignal | undefined;
  readonly #faults = new Map<number, Fault>();
  readonly #roundTransport: Transport;

  /** @param roundTransport carries the two rounds of a signature; all other steps use `peers.ask` */
  constructor(peers: Peers, signal: AbortSignal | undefined, roundTransport: Transport = peers.ask) {
    this.#roundTransport = roundTransport;
    this.peers = peers;
    this.#signal = signal;
  }

  /**
   * The seats that can still take part, in the order of preference.
   * @throws TooFewMembers if they are fewer than `needed`
   */
  candidates(needed: number): number[] {
    this.#signal?.throwIfAborted();
    const seats = this.peers.preferred().filter((seat) => !this.#faults.has(seat));
    if (seats.length < needed) throw this.tooFew(needed, seats.length);
    return seats;
  }

  tooFew(needed: number, left: number): TooFewMembers {
    const earlier = this.peers.cheaters.filter(({ seat }) => !this.#faults.has(seat));
    return new TooFewMembers(needed, left, [...this.#faults.values(), ...earlier]);
  }

  /** Records that the seat's own answers show it to cheat. */
  convict(seat: number, reason: string, cause?: unknown): undefined {
    return this.#record({ seat, isProven: true, reason, cause });
  }

  /** Records a fault that an honest member can have too. */
  skip(seat: number, reason: string, cause?: unknown): undefined {
    return this.#record({ seat, isProven: false, reason, cause });
  }

  #record(fault: Fault): undefined {
    this.#faults.set(fault.seat, fault);
    this.peers.record(fault);
  }

  /**
   * Asks a seat, and returns what `check` makes of its answer. Returns undefined after recording a fault: silence, a
   * refusal, or an answer that the decoder or `check` finds malformed.
   */
  async ask<S extends Step, T>(
    seat: number,
    step: S,
    request: Request<S>,
    check: (answer: Answer<S>) => T | undefined,
  ): Promise<T | undefined> {
    const encoded = encodeEcdsaRequest(step, request);
    const transport = step === "dealNonce" || step === "sign" ? this.#roundTransport : this.peers.ask;
    let answer: Uint8Array;
    try {
      answer = await transport(seat, encoded, this.#signal);
    } catch (error) {
      this.#signal?.throwIfAborted();
      return this.skip(seat, `no answer to ${step}: ${error instanceof Error ? error.message : String(error)}`, error);
    }
    try {
      return check(decodeEcdsaAnswer(answer, step));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return this.convict(seat, `invalid answer to ${step}: ${error.message}`, error);
    }
  }

  /**
   * Verifies and caches a seat's term key. An invalid key is no proof of cheating, because this process may not know
   * yet that the seat has replaced its long-lived key.
   */
  verifyTermKey(seat: number, encoded: Uint8Array): TermKey | undefined {
    const { engine, term, termKeys } = this.peers;
    termKeys.delete(seat);
    try {
      const key = verifyTermKey(engine, term, encoded);
      if (key.seat !== seat) return this.convict(seat, `it sent the term key of seat ${key.seat}`);
      termKeys.set(seat, key);
      return key;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return this.skip(seat, error.message, error);
    }
  }

  fetchTermKey(seat: number): Promise<TermKey | undefined> {
    return this.ask(seat, "termKey", {}, (encoded) => this.verifyTermKey(seat, encoded));
  }
}

/** Returns the results of a round if no member has failed in it. */
export async function allOf<T>(asked: readonly Promise<T | undefined>[]): Promise<T[] | undefined> {
  const results = await Promise.all(asked);
  return results.includes(undefined) ? undefined : (results as T[]);
}
