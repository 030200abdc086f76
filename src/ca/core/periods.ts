/**
 * The periods from which serials are derived (docs/protocol/certificates.md, section 4.1). A CRL can list every serial
 * that a revoked device may hold. To keep that number small, a long-lived certificate is assigned to a long period,
 * which spans several ordinary ones. A long period is numbered after its last ordinary period, so that members, which
 * delete used serials by period number, keep them until it ends.
 */
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";

export interface Lifetimes {
  readonly maximumLifetime: number;
  readonly quota: number;
}

export interface CrlTimes {
  readonly certificatePeriodSeconds: number;
  readonly headLifetimeSeconds: number;
  /** Whether the mesh uses the second CRL format, which long periods require. */
  readonly secondListFormat?: boolean;
}

/** A range of certificate lifetimes that share one period length. */
export interface Tier {
  /** The tier's maximum certificate lifetime, in seconds. */
  readonly lifetime: number;
  /** The tier's period length, as a number of ordinary periods. */
  readonly span: number;
}

/** The ratio of a tier's lifetime to its period, and to the lifetime of the next tier. */
const RATIO = 8;
/** A fleet with at most this lifetime has only ordinary periods, however large its quota is. */
const SHORT_SECONDS = 86_400;

/**
 * Returns the seconds for which a period's serials stay on CRLs beyond the period's end plus the certificate lifetime.
 * The margin has four causes: the period is accepted within the clock skew of the block time; that block may be as old
 * as a head; notBefore may be ahead by the skew; and an entry stays for one more CRL after expiry (RFC 5280, section
 * 3.3).
 */
export function slack({ headLifetimeSeconds }: CrlTimes): number {
  return 2 * CLOCK_SKEW_SECONDS + 2 * headLifetimeSeconds;
}

/** Returns the maximum number of a tier's periods on one list. */
export function listedPeriods({ lifetime, span }: Tier, times: CrlTimes): number {
  return Math.ceil((lifetime + slack(times) + CLOCK_SKEW_SECONDS) / (span * times.certificatePeriodSeconds)) + 1;
}

/** Returns the tiers of a fleet's X.509 certificates, the longest first. The last one has ordinary periods. */
export function tiersOf({ maximumLifetime, quota }: Lifetimes, times: CrlTimes): Tier[] {
  const ordinary = { lifetime: maximumLifetime, span: 1 };
  const fits = quota * listedPeriods(ordinary, times) <= MAXIMUM_SERIALS_PER_DEVICE;
  if (fits || maximumLifetime <= SHORT_SECONDS || times.secondListFormat !== true) return [ordinary];
  const tiers: Tier[] = [];
  for (let lifetime = maximumLifetime; tiers.at(-1)?.span !== 1; lifetime = Math.ceil(lifetime / RATIO)) {
    tiers.push({ lifetime, span: Math.ceil(lifetime / (RATIO * times.certificatePeriodSeconds)) });
  }
  return tiers;
}

/** Returns the span of the periods in which an X.509 certificate counts; by default one with the longest lifetime. */
export function spanOf(policy: Lifetimes, times: CrlTimes, lifetime = policy.maximumLifetime): number {
  return tiersOf(policy, times).findLast((tier) => lifetime <= tier.lifetime)?.span ?? 1;
}

/** Returns the number of the period that contains a time in seconds since 1970. */
export function periodAt(time: number, times: Pick<CrlTimes, "certificatePeriodSeconds">, span = 1): number {
  return (Math.floor(time / (span * times.certificatePeriodSeconds)) + 1) * span - 1;
}
