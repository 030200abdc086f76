/** Collects an X.509 certificate that the members build from a request of a third-party client, for EST and ACME. */
import { signedBySwarm } from "../../core/x509/x509-authority.js";
import { HttpError } from "../../../base/net/error-body.js";
import { GatherError } from "../../../committee/core/gather.js";
import type { FrostKind } from "../../../committee/core/member-messages.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type FrostSigning, signByCommittee } from "../../../committee/node/published.js";
import { type Ability, expectAble, tooFewToSign } from "./abilities.js";

/** Attempts with serials that other members report as free. */
const MAXIMUM_TRIES = 8;

export interface CertificateOrder {
  readonly kind: FrostKind;
  /** Number of the first serial to try. */
  readonly k: number;
  /** Returns the request to members for the certificate with this number. */
  readonly encode: (k: number) => Uint8Array;
  /** Abilities that a member needs to judge the request. */
  readonly needs?: readonly Ability[];
  /** As the topic defines it; 0 if not given. */
  readonly number?: number;
  /** Tries the first serial in one round. If members are then bound to it in vain, it gives the `number` for further serials. */
  readonly inOneRound?: { readonly numberAfter: (refusals: readonly SwarmkeepError[]) => number };
  /** Returns the message for a request that the others may sign although this member has refused it. */
  readonly despite?: ((error: unknown, request: Uint8Array) => Uint8Array | undefined) | undefined;
}

/**
 * Returns the certificate, DER.
 * @throws the refusal that more than f members report; HttpError `too-few-validators`, `members-outdated`; errors of this member's own topic
 */
export async function collectCertificate(
  signing: FrostSigning,
  { kind, k: first, encode, needs = [], number: firstNumber = 0, inOneRound, despite }: CertificateOrder,
  signal: AbortSignal,
): Promise<Uint8Array> {
  await expectAble(signing, needs, signal);
  let [number, hasShares] = [firstNumber, false];
  const quick = inOneRound && { onShares: () => void (hasShares = true) };
  for (let k = first, attempt = 1; ; attempt++) {
    try {
      const request = encode(k);
      const order = { kind, number, request, inTurns: true, despite: (error: unknown) => despite?.(error, request) };
      const { message, signature } = await signByCommittee(
        signing,
        { ...order, inOneRound: attempt === 1 ? quick : undefined },
        signal,
      );
      return signedBySwarm(message, signature);
    } catch (error) {
      const refusals = refusalsIn(error);
      // The lowest one: a dishonest member can cost one more round with it, but not exhaust the device's quota.
      const taken = refusals.filter(({ code }) => code === "serial-taken");
      const next = Math.min(...taken.map(({ details }) => nextOf(details, k)));
      if (next === Infinity || attempt >= MAXIMUM_TRIES) throw reliableError(error, signing.committee.quorum.f);
      if (attempt === 1 && hasShares) number = inOneRound?.numberAfter(refusals) ?? number;
      k = next;
    }
  }
}

/** The errors of all members behind a result of `reliableError`. */
const gathered = new WeakMap<SwarmkeepError, SwarmkeepError[]>();

/** Returns an error that more than f members report, which is reliable. */
export function reliableError(error: unknown, f: number): unknown {
  if (!(error instanceof GatherError)) return error;
  const refusals = refusalsIn(error);
  const said = refusals.find(({ code }) => refusals.filter((other) => other.code === code).length > f);
  const reliable = said?.kind === "refused" ? said : tooFewToSign(error);
  gathered.set(reliable, refusals);
  return reliable;
}

export function isRefusal(error: unknown, code: string): error is SwarmkeepError {
  return error instanceof SwarmkeepError && error.code === code;
}

/**
 * The quota of a period is a rate limit, so Retry-After of its refusal contains the time until the next period. Returns other
 * errors unchanged.
 */
export function withQuotaRetry(error: unknown, seconds: number): unknown {
  if (!isRefusal(error, "quota-exceeded")) return error;
  const { message, code, advice, details } = error;
  return new HttpError(message, {
    status: 429,
    kind: "refused",
    code,
    advice,
    details,
    retryAfter: Math.max(1, seconds),
  });
}

/** Returns the errors of the members that did not sign, or this member's own. */
export function refusalsIn(error: unknown): SwarmkeepError[] {
  const known = error instanceof SwarmkeepError ? gathered.get(error) : undefined;
  if (known !== undefined) return known;
  const errors = error instanceof GatherError ? error.failures.map((failure) => failure.error) : [error];
  return errors.filter((one) => one instanceof SwarmkeepError);
}

function nextOf(details: Readonly<Record<string, unknown>>, k: number): number {
  const next = details["next"];
  return typeof next === "number" && Number.isSafeInteger(next) && next > k && next <= 0xffff ? next : Infinity;
}
