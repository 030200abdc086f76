/**
 * Limits what a token's holds, releases and rotations of shards cost the account. Only these can be repeated without
 * end: a device is revoked once, and the grant limits the batches of the other operations.
 */
import { HttpError } from "../../base/net/error-body.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { revocationEntries } from "../../ca/core/revocation.js";
import type { PartRunner } from "../operations/changes.js";
import { LIMITS } from "./limits.js";

export class TokenAllowances {
  readonly #left = new TokenBuckets({ burst: LIMITS.holds, perSecond: 1 / LIMITS.holdSeconds });
  readonly #rotations = new TokenBuckets({ burst: LIMITS.rotations, perSecond: 1 / LIMITS.rotationSeconds });

  /**
   * Returns a function that charges a rotation before it is sent, or throws HttpError `token-spending-limit`. Each part
   * beyond the first repeats a limit, and costs a unit of the allowance for holds. A full allowance covers any rotation,
   * and is then overdrawn.
   */
  ofRotations(token: string): PartRunner {
    return async ({ parts }, send) => {
      const limits = parts - 1;
      const wait = limits === 0 ? 0 : this.#left.wait(token, Math.min(limits, LIMITS.holds));
      const retryAfter = Math.max(wait, this.#rotations.wait(token));
      if (retryAfter === 0) {
        this.#rotations.take(token);
        this.#left.giveBack(token, -limits);
        return send();
      }
      throw new HttpError(
        `the token ${token} has used up its allowance for rotations of shards: ${LIMITS.rotations}, and one more every ${LIMITS.rotationSeconds} s, or fewer while devices or scopes are limited`,
        {
          status: 429,
          kind: "refused",
          code: "token-spending-limit",
          advice: "Repeat the request after the time in Retry-After, or with another token.",
          retryAfter,
        },
      );
    };
  }

  /**
   * Returns a function that charges each transaction before it is sent. Its gas grows with the words of the revocation
   * list that it writes, so each word costs one unit. The function throws HttpError `token-spending-limit`.
   */
  of(token: string): PartRunner {
    return async ({ devices }, send) => {
      const retryAfter = this.#left.take(token, revocationEntries(devices).words.length);
      if (retryAfter === 0) return send();
      throw new HttpError(
        `the token ${token} has used up its allowance for holds and releases: ${LIMITS.holds} units, and one more every ${LIMITS.holdSeconds} s`,
        {
          status: 429,
          kind: "refused",
          code: "token-spending-limit",
          advice:
            "Repeat the request after the time in Retry-After to change the remaining devices, or use `swarmkeep revoke` with --hold or --release. Revocations are not limited.",
          retryAfter,
        },
      );
    };
  }
}
