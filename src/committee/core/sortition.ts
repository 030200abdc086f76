/**
 * The weighted draw, computed off the ledger from its public weights (docs/protocol/committee.md, section 2; equals
 * `contracts/libraries/Sortition.sol` and `SumTree.sol`). A beacon and the weights at the freeze determine one
 * permutation of the candidates: member k is drawn among those without members 0 to k - 1, each with the probability of
 * its weight over the sum of the remaining weights.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { treeKeccak } from "../../base/crypto/keccak.js";
import { SORTITION } from "../../base/statements/sortition.js";
import { TAG } from "../../base/statements/tags.js";

/** One step of the permutation. */
export interface DrawStep {
  /** Position in the permutation, from 0. */
  readonly k: number;
  /** The leaf drawn, which is the candidate's number. */
  readonly leaf: number;
  readonly weight: number;
  /** Sum of the weights that remained before this step. */
  readonly sum: number;
  /** Number selected by the beacon, below `sum`: it is in the leaf's interval [`from`, `from + weight`). */
  readonly point: number;
  readonly from: number;
}

const DRAW_TAG = utf8ToBytes(TAG.draw);

/** keccak256(tag | beacon | u32 k) modulo `sum`: a bias of at most sum / 2^256, below 2^-224. */
export function drawPoint(beacon: Uint8Array, k: number, sum: number): number {
  const input = new Uint8Array(DRAW_TAG.length + beacon.length + 4);
  input.set(DRAW_TAG);
  input.set(beacon, DRAW_TAG.length);
  input.set([k >>> 24, (k >>> 16) & 255, (k >>> 8) & 255, k & 255], input.length - 4);
  // Exact in doubles, since the sum of all weights is below 2^32.
  return treeKeccak(input).reduce((remainder, byte) => (remainder * 256 + byte) % sum, 0);
}

/**
 * Yields the permutation from its first member on, until no weight remains.
 * @param weights by leaf; a leaf without weight is never drawn
 * @throws RangeError naming the weight, the number of leaves or the beacon's length that is out of range
 */
export function* permutation(weights: readonly number[], beacon: Uint8Array): Generator<DrawStep, void, void> {
  if (beacon.length !== 32) throw new RangeError(`a beacon has 32 bytes, not ${beacon.length}`);
  if (weights.length > SORTITION.capacity) {
    throw new RangeError(`a draw supports at most ${SORTITION.capacity} candidates, not ${weights.length}`);
  }
  for (const [leaf, weight] of weights.entries()) {
    if (!Number.isInteger(weight) || weight < 0 || weight > SORTITION.maximumWeight) {
      throw new RangeError(`the weight of leaf ${leaf} must be 0 to ${SORTITION.maximumWeight}, not ${weight}`);
    }
  }

  const left = new PrefixSums(weights);
  for (let k = 0; left.sum > 0; k++) {
    const { sum } = left;
    const point = drawPoint(beacon, k, sum);
    const { leaf, from } = left.find(point);
    const weight = weights[leaf] as number;
    left.take(leaf, weight);
    yield { k, leaf, weight, sum, point, from };
  }
}

/**
 * Returns the leaves of members `from` to `from + count - 1`; fewer if no weight remains. @throws RangeError like
 * {@link permutation}
 */
export function drawMembers(weights: readonly number[], beacon: Uint8Array, from: number, count: number): number[] {
  const members: number[] = [];
  for (const { k, leaf } of permutation(weights, beacon)) {
    if (k >= from && k < from + count) members.push(leaf);
    if (k + 1 >= from + count) break;
  }
  return members;
}

/**
 * A binary indexed tree (Fenwick 1994). It returns the same results as the contract's tree, whose different shape only
 * saves gas.
 */
class PrefixSums {
  sum = 0;
  readonly #sums: Float64Array;
  readonly #top: number;

  constructor(weights: readonly number[]) {
    const size = weights.length;
    this.#sums = new Float64Array(size + 1);
    for (let node = 1; node <= size; node++) {
      const weight = weights[node - 1] as number;
      this.sum += weight;
      this.#sums[node] = (this.#sums[node] as number) + weight;
      const parent = node + (node & -node);
      if (parent <= size) this.#sums[parent] = (this.#sums[parent] as number) + (this.#sums[node] as number);
    }
    this.#top = size === 0 ? 0 : 2 ** Math.floor(Math.log2(size));
  }

  /** Returns the leaf whose interval contains `point`, and the interval's beginning. */
  find(point: number): { leaf: number; from: number } {
    let node = 0;
    let from = 0;
    for (let step = this.#top; step > 0; step >>= 1) {
      const next = node + step;
      if (next < this.#sums.length && from + (this.#sums[next] as number) <= point) {
        node = next;
        from += this.#sums[next] as number;
      }
    }
    return { leaf: node, from };
  }

  take(leaf: number, weight: number): void {
    this.sum -= weight;
    for (let node = leaf + 1; node < this.#sums.length; node += node & -node) {
      this.#sums[node] = (this.#sums[node] as number) - weight;
    }
  }
}
