/**
 * The checks and computations of key generation and resharing that need no secret. Members and the coordinator use
 * them.
 */
import { malformed } from "../../encoding/refusal.js";
import { lagrangeAtZero } from "../lagrange.js";
import { CURVES, type Point, sumOfCommitments } from "./curve.js";
import { commitmentsOfDealing, dealingDigest } from "./dealing.js";
import { expand, hash, type PublicEngine } from "./engine.js";
import type { Dealing, KeyDealing, SharingRequest } from "./messages.js";
import { isSignedWith, type TermKey } from "./term-keys.js";
import { commitmentsOf } from "./term.js";
import type { SharedKey, Term } from "./types.js";

export interface CheckedDealing {
  readonly dealer: TermKey;
  readonly dealing: Dealing;
  readonly commitments: readonly Point[];
}

interface Combination {
  readonly commitments: readonly Point[];
  /** The factor of each dealing. */
  readonly weights: readonly bigint[];
}

export function keyOrderDigest(engine: PublicEngine, to: Term, order: SharingRequest): Uint8Array {
  return hash(engine, "keyOrder", to.id, order.previous ?? new Uint8Array(0), order.subject, ...order.receivers);
}

/**
 * Whether a new key is the plain sum of its dealings, which is sound only for f = 1 (docs/protocol/issuer.md, section
 * 2). All members have to compute the same key, so nothing that a peer says may influence this.
 */
function isPlainSum(f: number): boolean {
  return f === 1;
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
   * Returns the key that f + 1 dealings make, and their weights in it.
   * @throws Refusal `malformed` if a commitment of the key is infinity
   */
  combine(dealings: readonly CheckedDealing[]): Combination & { readonly key: SharedKey } {
    const curve = CURVES[this.#to.curve];
    const { commitments, weights } = this.#previous === undefined ? this.#mix(dealings) : this.#interpolate(dealings);
    if (commitments.some((point) => point.is0())) throw malformed("dealings", "add up to infinity");
    return { key: { term: this.#to, commitments: curve.encode(...commitments) }, commitments, weights };
  }

  /**
   * Combines the dealings of a new key, with weights that are hashed from all of them. A vote names only the result, so
   * with a plain sum a proposer could show each receiver other dealings, in which the honest secrets cancel.
   */
  #mix(dealings: readonly CheckedDealing[]): Combination {
    const [engine, curve] = [this.#engine, CURVES[this.#to.curve]];
    const all = dealings.map(({ commitments }) => commitments);
    if (isPlainSum(this.#to.f)) return { commitments: sumOfCommitments(all), weights: all.map(() => 1n) };
    const items = dealings.flatMap(({ dealer, dealing }) => [dealer.digest, dealing.commitments]);
    const weights = expand(engine, "weights", all.length, this.digest, ...items).map((wide) => curve.reduce(wide));
    const columns = Array.from({ length: this.#to.f + 1 }, (_, k) => all.map((points) => points[k] as Point));
    return { commitments: columns.map((column) => curve.weightedSum(engine, column, weights)), weights };
  }

  /** Combines the dealings of a handover. */
  #interpolate(dealings: readonly CheckedDealing[]): Combination {
    const curve = CURVES[this.#to.curve];
    const seats = dealings.map(({ dealer }) => dealer.seat);
    const all = dealings.map(({ commitments }) => commitments);
    return { commitments: curve.interpolate(this.#engine, seats, all), weights: lagrangeAtZero(seats, curve.order) };
  }
}
