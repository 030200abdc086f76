/**
 * Divides the shares of a key among its custodians by trust (docs/protocol/custody.md, section 7). The result
 * depends on its inputs alone, which the client keeps, so that it can be explained later.
 */
import { SwarmkeepError } from "../../base/statements/errors.js";
import { TRUST_FLOOR, type TrustInputs, trustIn } from "./trust.js";

export interface WeighedCustodian {
  /** The custodian's TLS pin, in hexadecimal. */
  readonly pin: string;
  readonly endpoint: string;
  /** The organisation that runs the custodian, if known. */
  readonly operator?: string | undefined;
}

export interface WeightInputs {
  /** Total number of shares. */
  readonly shares: number;
  readonly threshold: number;
  readonly custodians: readonly WeighedCustodian[];
  readonly trust: TrustInputs;
}

export interface Weight extends WeighedCustodian {
  readonly trust: number;
  readonly shares: number;
}

/** The fewest custodians that together have `needed` shares. */
export function fewestWith(shares: readonly number[], needed: number): number {
  let sum = 0;
  return shares.toSorted((a, b) => b - a).findIndex((one) => (sum += one) >= needed) + 1;
}

/**
 * Gives each custodian one share, and each further one to the custodian with the most trust for each share that it
 * would then have (D'Hondt). Two limits hold whatever the scores are, since liars can influence these:
 *
 * - No operator gets a further share beyond min(t - 1, n - t), where t is the threshold and n the total.
 * - It takes as many custodians to use the key, and as many to block it, as if the shares were divided evenly.
 *
 * @returns in the order of the inputs.
 * @throws SwarmkeepError `custody-weights`
 */
export function weighCustodians({ shares: total, threshold, custodians, trust }: WeightInputs): readonly Weight[] {
  const scores = trustIn(
    trust,
    custodians.map(({ pin }) => pin),
  );
  const weights = custodians.map((one) => ({ ...one, trust: scores.get(one.pin)?.score ?? 0, shares: 1 }));
  const limit = Math.min(threshold - 1, total - threshold);
  const ownerOf = ({ operator, pin }: WeighedCustodian): string => (operator === undefined ? pin : `of ${operator}`);
  const heldWith = (one: Weight): number =>
    weights.reduce((sum, other) => sum + (ownerOf(other) === ownerOf(one) ? other.shares : 0), 0);
  /**
   * Returns how many custodians are needed to use the key and to block it, if the remaining shares are divided evenly.
   */
  const resistance = (gaining?: Weight): readonly number[] => {
    const shares = evenlyCompleted(
      weights.map((one) => one.shares + Number(one === gaining)),
      total,
    );
    return [fewestWith(shares, threshold), fewestWith(shares, total - threshold + 1)];
  };
  const even = resistance().join();
  if (total < custodians.length) throw indivisible(total, custodians.length, "each needs one");
  for (let given = custodians.length; given < total; given++) {
    const next = weights
      .filter((one) => one.trust >= TRUST_FLOOR && heldWith(one) < limit)
      .toSorted((a, b) => b.trust / (b.shares + 1) - a.trust / (a.shares + 1))
      .find((one) => resistance(one).join() === even);
    if (next === undefined) {
      const problem = `too few are trusted, or an operator would have more than ${Math.max(0, limit)} with a threshold of ${threshold}`;
      throw indivisible(total, custodians.length, problem);
    }
    next.shares += 1;
  }
  return weights;
}

/** Gives each remaining share to a custodian with the fewest. */
function evenlyCompleted(given: readonly number[], total: number): readonly number[] {
  const shares = [...given];
  for (let sum = shares.reduce((a, b) => a + b, 0); sum < total; sum++) {
    const fewest = Math.min(...shares);
    shares[shares.indexOf(fewest)] = fewest + 1;
  }
  return shares;
}

function indivisible(shares: number, custodians: number, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${shares} shares cannot be divided among ${custodians} custodians: ${problem}`, {
    kind: "usage",
    code: "custody-weights",
    advice: "Choose a number of shares nearer to that of the custodians, and a threshold near half of the shares.",
    details: { shares, custodians },
  });
}
