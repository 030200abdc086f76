/**
 * Decides how far a member believes the certificate in a renewal (docs/protocol/certificates.md, "Renewal after a
 * re-key"). Retired group keys may be in a thief's hands, so their signature proves nothing by itself.
 */
import type { GroupKeys } from "../../base/encoding/signatures.js";
import type { VerifierTime } from "../../base/statements/verifier-time.js";
import { type CertificateClaims, type GenerationTrust, keysOfCertificate } from "../../committee/core/succession.js";

/** Time after a recovery in which a previous member that lags behind the ledger may still have signed. */
export const RECOVERY_LAG_SECONDS = 86_400;

export interface RenewedClaims extends CertificateClaims {
  readonly generation: number;
  readonly deviceClass: number;
}

/** A member's own knowledge of the certificates of retired group keys. */
export interface RetiredCertificates {
  /**
   * Returns the class of a device's batch, if a proof against the ledger shows it.
   * @throws SwarmkeepError `counters-pending`
   */
  classOf(index: number): number | undefined;
  /**
   * Confirms a certificate after the transition period of its keys.
   * @returns those keys, its batch's class, and the latest expiry that the record confirms
   * @throws Refusal `generation-old`; SwarmkeepError `counters-pending`
   */
  confirm(claims: RenewedClaims): Pick<RenewedClaims, "expires" | "deviceClass"> & { readonly keys: GroupKeys };
}

export interface RenewalTrust extends GenerationTrust {
  /** If omitted, a certificate of retired keys can be renewed only in the transition period. */
  readonly retired?: RetiredCertificates | undefined;
}

/**
 * Returns the keys with which the caller has to verify a certificate, and that certificate with the class and the
 * expiry that count for its renewal.
 * @throws as `keysOfCertificate` and `RetiredCertificates`
 */
export function toRenew<Shown extends RenewedClaims>(
  shown: Shown,
  trust: RenewalTrust,
  now: VerifierTime,
): { readonly keys: GroupKeys; readonly renewed: Shown } {
  const { retired } = trust;
  if (retired === undefined || shown.generation >= trust.generation)
    return { keys: keysOfCertificate(shown, trust, now), renewed: shown };
  // A member's `trust` has the previous keys only during the transition period.
  if (shown.generation === trust.former?.generation) {
    const keys = keysOfCertificate(shown, trust, now);
    return { keys, renewed: { ...shown, deviceClass: retired.classOf(shown.index) ?? shown.deviceClass } };
  }
  const { keys, expires, deviceClass } = retired.confirm(shown);
  return { keys, renewed: { ...shown, deviceClass, expires: Math.min(shown.expires, expires) } };
}
