/** The values of a certificate that the contacted member chooses, because EST and ACME clients do not send them. */
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** The serial and start time of a certificate. The same request with the same slot gives the same certificate. */
export interface CertificateSlot {
  readonly period: number;
  /** The certificate's number among those of its device in the period. */
  readonly k: number;
  /** Seconds since 1970. */
  readonly notBefore: number;
}

/**
 * Tells a signer what to do with an EST request that it has already signed with another slot. With `sameSlot` it
 * refuses. With `anySlot` it signs one more slot, which rescues a request for which no slot has a quorum
 * because members have signed it with different slots.
 */
export const RETRY_RULE = { anySlot: 0, sameSlot: 1 } as const;

/** Returns a text that is equal for equal slots. */
export function slotKey({ period, k, notBefore }: CertificateSlot): string {
  return [period, k, notBefore].join(" ");
}

/** Returns whether a member has refused a request because the request or its one-time code was used before. */
export function isUsedError(error: unknown): boolean {
  return error instanceof SwarmkeepError && (error.code === "request-used" || error.code === "code-used");
}

/**
 * Returns the slot with which a member says it has already signed the request, if its refusal names one. It may lie.
 */
export function slotIn(refusal: SwarmkeepError): CertificateSlot | undefined {
  const { period, k, notBefore } = refusal.details;
  const isValid = [period, k, notBefore].every((value) => Number.isSafeInteger(value) && (value as number) >= 0);
  return isUsedError(refusal) && isValid ? ({ period, k, notBefore } as CertificateSlot) : undefined;
}
