/** Finds the terms with which the committee signs a request of an EST client that it may have signed before. */
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { tooFewToSign } from "../issuing/abilities.js";
import { refusalsIn } from "../issuing/collecting.js";
import { isUntimely } from "../issuing/late-repeats.js";
import { type Terms, isSameTerms } from "./recent-terms.js";
import { TERMS, isUsedError, termsIn } from "./single-use.js";

export interface Attempt {
  readonly terms: Terms;
  /** One of `TERMS`. */
  readonly rule: number;
  /** Whether the others sign alone if this member refuses the terms. */
  readonly mayAbstain: boolean;
}

export interface Settling {
  /** The terms to which this member is bound. */
  readonly own: Terms | undefined;
  /** Those for a new certificate. */
  readonly fresh: Terms;
  readonly f: number;
  /** Returns the certificate. @throws as `collectCertificate` */
  readonly collect: (attempt: Attempt) => Promise<Uint8Array>;
}

/**
 * Returns the certificate. If more than f members are bound to the same terms, it may exist, and is signed again. If at
 * most f are bound, it cannot exist, and the others sign a new one.
 * @throws as `collectCertificate`
 */
export async function settle({ own, fresh, f, collect }: Settling): Promise<Uint8Array> {
  let bound: readonly Terms[];
  try {
    return await collect({ terms: own ?? fresh, rule: TERMS.same, mayAbstain: false });
  } catch (error) {
    const refusals = refusalsIn(error);
    bound = [...(own === undefined ? [] : [own]), ...refusals.flatMap(termsIn)];
    if (bound.length === 0 || !refusals.some((one) => isUsedError(one) || isUntimely(one))) throw error;
  }
  const agreed = bound.find((terms) => bound.filter((other) => isSameTerms(other, terms)).length > f);
  // The number that only this member has lost is still free at the others.
  const terms = agreed ?? (own?.period === fresh.period && own.k + 1 === fresh.k ? { ...fresh, k: own.k } : fresh);
  return collect({ terms, rule: bound.length > f ? TERMS.any : TERMS.same, mayAbstain: true }).catch(
    (error: unknown) => {
      // The members that are bound to these terms are needed, and may be back soon. The client chose no time.
      const isPassing = isUntimely(error) || (error instanceof SwarmkeepError && isUsedError(error));
      throw isPassing ? tooFewToSign(error) : error;
    },
  );
}
