/** Handles validators' rate limits when many devices share one IP address (docs/protocol/http.md). */
import { Refusal } from "../../base/encoding/refusal.js";
import type { ClientAnswer } from "../../base/net/client.js";
import { RemoteError } from "../../base/net/error-body.js";
import type { Clock } from "../../base/runtime/clock.js";
import { retry } from "../../base/runtime/retry.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { adviceOfNetwork, isOverloaded, limitOf } from "./refusals.js";

const BUNDLE_ATTEMPTS = 30;
const LONGEST_WAIT_SECONDS = 30;

/**
 * Sends an anonymous request. If it is refused for its address, the device repeats it with its certificate. It does so only
 * for data that every device fetches: a validator must not be able to learn whose proofs a device asks for.
 * @param identified returns undefined if the device has no certificate
 */
export async function anonymousOrIdentified(
  { path, index }: { readonly path: string; readonly index: number },
  anonymous: Promise<ClientAnswer>,
  identified: () => Promise<ClientAnswer | undefined>,
): Promise<ClientAnswer> {
  try {
    return await anonymous;
  } catch (error) {
    const isCommon = ["/crl/", "/x509/", CA_PATH.drlHead, `${CA_PATH.drlProof}/${index}?`].some((one) =>
      path.startsWith(one),
    );
    // Validators reject a revoked device's certificate, so that device remains subject to the anonymous limit.
    const answer = isCommon && limitOf(error) !== undefined ? await identified().catch(() => undefined) : undefined;
    if (answer === undefined) throw error;
    return answer;
  }
}

/** Retries the search for a first bundle while validators respond with Retry-After. */
export function untilAdmitted<T>(
  search: () => Promise<T>,
  { clock, random }: { readonly clock: Clock; readonly random: () => number },
  signal: AbortSignal | undefined,
): Promise<T> {
  const delayAfter = (error: unknown): number | undefined => {
    const { cause } = error as Error;
    if (!(cause instanceof RemoteError)) return undefined;
    return 1000 * Math.min(cause.retryAfter ?? 0, LONGEST_WAIT_SECONDS) * (1 + random());
  };
  return retry(search, { attempts: BUNDLE_ATTEMPTS, signal, clock, delayAfter });
}

export function noBundleFound(problems: readonly unknown[]): SwarmkeepError {
  const reasons = problems.map((problem) => (problem instanceof Error ? problem.message : String(problem)));
  const told = reasons.length === 0 ? "no validator's address is known" : [...new Set(reasons)].slice(0, 4).join("; ");
  // After a recovery, every validator has keys that do not follow from those in the delivery.
  const otherKeys = problems.find((one): one is Refusal => one instanceof Refusal && one.code === "wrong-mesh");
  return new SwarmkeepError(`no validator gave a trust bundle under the pinned root: ${told}`, {
    kind: "network",
    code: "no-bundle-found",
    advice:
      "Check that the validators run, or give `device join` or `device enroll` another with --validator <host:port>. `device enroll` also takes a local network with --discover, or a bundle with --bundle.",
    ...adviceOfNetwork(problems),
    ...(otherKeys && { advice: otherKeys.advice }),
    details: { reasons },
    cause: problems.find((problem) => isOverloaded(problem) || limitOf(problem) !== undefined),
  });
}
