/**
 * Tells certificates that the previous group keys have issued from those that their thief has forged
 * (docs/protocol/certificates.md, section 1). Members accept both keys for a day after a re-key, and a renewal or a
 * revocation would outlast that day. `retired-certificates.ts` has the stricter rule for later renewals.
 */
import { Refusal } from "../../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { CertificateClaims } from "../../../committee/core/succession.js";
import { certificateOf } from "../../record/entries.js";
import type { Gap } from "../../record/gaps.js";
import { isBare } from "./bare-serials.js";
import { type CertificateLog, fingerprintOf } from "./certificate-log.js";

/** Tolerance for the block time, from which a certificate's period follows, beyond that for clocks. */
const LAG_SECONDS = 2 * CLOCK_SKEW_SECONDS;

export interface OwnRecord {
  readonly certificates: Pick<CertificateLog, "ofDevice">;
  readonly coverage: { readonly isCopying: boolean; readonly recordGaps: readonly Gap[] };
  /** Returns the longest lifetime of a device's certificates, in seconds. */
  readonly lifetimeOf: (index: number) => number;
}

/**
 * Checks that the record has a certificate of this device and key that lasts as long, or may lack such a certificate.
 * @throws Refusal `generation-old`, after which agents enrol again; SwarmkeepError `counters-pending`, after which
 *   agents of all versions retry
 */
export function expectRecorded({ certificates, coverage, lifetimeOf }: OwnRecord, claims: CertificateClaims): void {
  const { index, notBefore, expires } = claims;
  const key = fingerprintOf(claims.key);
  const recorded = certificates.ofDevice(index).map(certificateOf);
  if (recorded.some((one) => one.key === key && one.expires >= expires)) return;
  if (coverage.isCopying) {
    throw new SwarmkeepError("this validator does not know yet which certificates the previous group keys signed", {
      kind: "network",
      code: "counters-pending",
      advice: "Try again in a few seconds.",
    });
  }
  // The lifetime is checked so that a forgery dated into a gap of long ago has expired.
  const isInGap = ([start, end]: Gap): boolean =>
    notBefore >= start - CLOCK_SKEW_SECONDS && notBefore < end + CLOCK_SKEW_SECONDS && end > start;
  // A bare serial shows only that the device got some certificate in a period. It may have begun just before or after.
  const bare = recorded.filter(isBare).map((one): Gap => [one.notBefore - LAG_SECONDS, one.expires + LAG_SECONDS]);
  if ([...coverage.recordGaps, ...bare].some(isInGap) && expires - notBefore <= lifetimeOf(index)) return;
  throw new Refusal(
    "generation-old",
    `the certificate of device ${index} is signed by replaced group keys, and is not in the record of certificates`,
    { advice: "Enrol the device again." },
  );
}
