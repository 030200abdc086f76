/**
 * Collects partial signatures over ordered statements (activation, DRL heads, checkpoints, committee lists) until t of
 * them form the swarm signature (docs/protocol/statements.md, section 2; docs/protocol/ledger.md, section 1.7). These
 * statements are functions of the finalised chain: every honest member builds the same bytes, and signs them once.
 * There is no I/O, and memory is bounded.
 *
 * Votes are accepted only for statements that this member has built itself, so that nobody can flood the store. The
 * sender of an early vote retries.
 *
 * Normally only the combined signature is verified, which takes a fifth of the time with 5 of 7 members. If it is
 * invalid, or a seat sends two different partials, the stored partials are verified individually, as is every later
 * partial for that statement. So an invalid partial blocks neither its seat nor the statement, and costs one
 * verification.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";

export interface VoteStoreOptions {
  /** Number of shares for a signature. */
  readonly threshold: number;
  /** Seats that may vote. */
  readonly seats: readonly number[];
  /** Returns whether `partial` is the seat's partial signature over `message`. */
  readonly verify: (seat: number, message: Uint8Array, partial: Uint8Array) => boolean;
  /** Returns the swarm signature over `message` from exactly `threshold` partials, or undefined if one is invalid. */
  readonly combine: (message: Uint8Array, partials: ReadonlyMap<number, Uint8Array>) => Uint8Array | undefined;
  /** Called with each partial signature that is found invalid. */
  readonly onInvalid?: (id: string, seat: number) => void;
  /** Maximum number of statements; the oldest is dropped first. */
  readonly capacity?: number;
}

export type VoteOutcome =
  | { readonly kind: "waiting"; readonly votes: number }
  | { readonly kind: "complete"; readonly signature: Uint8Array }
  | { readonly kind: "refused"; readonly reason: "unknown-statement" | "not-a-seat" | "bad-partial" };

interface Ballot {
  readonly message: Uint8Array;
  readonly partials: Map<number, Uint8Array>;
  /** Seats whose partial signature was verified. */
  readonly verified: Set<number>;
  /** Set after an invalid or conflicting partial signature. Each later partial is then verified on arrival. */
  isDoubted: boolean;
  signature: Uint8Array | undefined;
}

const DEFAULT_CAPACITY = 64;

export class VoteStore {
  readonly #options: VoteStoreOptions;
  readonly #ballots: BoundedMap<string, Ballot>;

  constructor(options: VoteStoreOptions) {
    this.#options = options;
    this.#ballots = new BoundedMap(options.capacity ?? DEFAULT_CAPACITY);
  }

  /** Registers statement `id`, which this member has built itself: partials must sign `message`. */
  propose(id: string, message: Uint8Array): void {
    if (this.#ballots.has(id)) return;
    this.#ballots.set(id, {
      message,
      partials: new Map(),
      verified: new Set(),
      isDoubted: false,
      signature: undefined,
    });
  }

  /** Adds a partial signature of `seat` over statement `id`. */
  add(id: string, seat: number, partial: Uint8Array): VoteOutcome {
    const ballot = this.#ballots.get(id);
    if (ballot === undefined) return { kind: "refused", reason: "unknown-statement" };
    if (!this.#options.seats.includes(seat)) return { kind: "refused", reason: "not-a-seat" };
    if (ballot.signature !== undefined) return { kind: "complete", signature: ballot.signature };
    const before = ballot.partials.get(seat);
    if (before !== undefined && !equalBytes(before, partial)) this.#doubt(id, ballot);
    if (!ballot.partials.has(seat)) {
      ballot.partials.set(seat, partial);
      if (ballot.isDoubted) this.#doubt(id, ballot);
    }
    this.#complete(id, ballot);
    if (ballot.signature !== undefined) return { kind: "complete", signature: ballot.signature };
    if (!ballot.partials.has(seat)) return { kind: "refused", reason: "bad-partial" };
    return { kind: "waiting", votes: ballot.partials.size };
  }

  #complete(id: string, ballot: Ballot): void {
    const { threshold, combine } = this.#options;
    const { message, partials } = ballot;
    if (partials.size < threshold) return;
    ballot.signature = combine(message, partials);
    if (ballot.signature !== undefined) return;
    this.#doubt(id, ballot);
    if (partials.size >= threshold) ballot.signature = combine(message, partials);
  }

  /** Verifies all partials of a statement that were not verified, and removes invalid ones. */
  #doubt(id: string, ballot: Ballot): void {
    const { verify, onInvalid } = this.#options;
    const { message, partials, verified } = ballot;
    ballot.isDoubted = true;
    for (const [seat, partial] of partials) {
      if (verified.has(seat)) continue;
      if (verify(seat, message, partial)) verified.add(seat);
      else {
        partials.delete(seat);
        onInvalid?.(id, seat);
      }
    }
  }

  /** Returns the complete signature over statement `id`, if there is one. */
  signature(id: string): Uint8Array | undefined {
    return this.#ballots.get(id)?.signature;
  }
}
