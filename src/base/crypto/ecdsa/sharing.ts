/**
 * The checks and computations of key generation and resharing that need no secret. Members and the coordinator use
 * them.
 */
import { malformed } from "../../encoding/refusal.js";
import { lagrangeAtZero } from "../lagrange.js";
import { CURVES, type Point, sumOfCommitments } from "./curve.js";
import { commitmentsOfDealing, dealingDigest } from "./dealing.js";
import { hash, type PublicEngine } from "./engine.js";
import type { Dealing, KeyDealing, SharingRequest } from "./messages.js";
import { isSignedWith, type TermKey } from "./term-keys.js";
import { commitmentsOf } from "./term.js";
import type { SharedKey, Term } from "./types.js";

export interface CheckedDealing {
  readonly dealer: TermKey;
  readonly dealing: Dealing;
  readonly commitments: readonly Point[];
}

export function keyOrderDigest(engine: PublicEngine, to: Term, order: SharingRequest): Uint8Array {
  return hash(engine, "keyOrder", to.id, order.previous ?? new Uint8Array(0), order.subject, ...order.receivers);
}

/** One request to share a key among the members of `to`: either a new key, or the existing key `previous`. */
export class Sharing {
  readonly digest: Uint8Array;
  readonly #engine: PublicEngine;
  readonly #to: Term;
  readonly #receivers: number;
  readonly #previous: readonly Point[] | undefined;

  constructor(engine: PublicEngine, to: Term, order: SharingRequest, previous: SharedKey | undefined) {
    this.digest = keyOrderDigest(engine, to, order);
    this.#engine = engine;
    this.#to = to;
    this.#receivers = order.receivers.length;
    this.#previous = previous && commitmentsOf(previous);
  }

  /**
   * Checks all of a dealing but its sealed shares.
   * @throws Refusal `malformed`
   */
  check(dealer: TermKey, { dealing, signature }: KeyDealing): CheckedDealing {
    if (!isSignedWith(this.#engine, dealer, dealingDigest(this.#engine, this.digest, dealer, dealing), signature)) {
      throw malformed("dealing.signature", `is not that of seat ${dealer.seat}'s term key for this order`);
    }
    const commitments = commitmentsOfDealing(this.#to, this.#receivers, dealing);
    const share = this.#previous && CURVES[this.#to.curve].commitmentAt(this.#previous, dealer.seat);
    if (share !== undefined && !share.equals(commitments[0] as Point)) {
      throw malformed("dealing.commitments[0]", `is not the share of seat ${dealer.seat} in the previous key`);
    }
    return { dealer, dealing, commitments };
  }

  /**
   * Returns the key that f + 1 dealings make, and their weights in it: a sum for a new key, an interpolation for a
   * handover.
   * @throws Refusal `malformed` if a commitment of the key is infinity
   */
  combine(dealings: readonly CheckedDealing[]): { key: SharedKey; commitments: readonly Point[]; weights: bigint[] } {
    const curve = CURVES[this.#to.curve];
    const seats = dealings.map(({ dealer }) => dealer.seat);
    const weights = this.#previous === undefined ? seats.map(() => 1n) : lagrangeAtZero(seats, curve.order);
    const all = dealings.map(({ commitments }) => commitments);
    const commitments =
      this.#previous === undefined ? sumOfCommitments(all) : curve.interpolate(this.#engine, seats, all);
    if (commitments.some((point) => point.is0())) throw malformed("dealings", "add up to infinity");
    return { key: { term: this.#to, commitments: curve.encode(...commitments) }, commitments, weights };
  }
}
