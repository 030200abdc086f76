/** Verifies an attestation record that a machine shows to this member. */
import {
  ATTESTATION_REASON,
  type AttestationRecord,
  verifyAttestationRecord,
} from "../../../ca/core/attestation-record.js";
import { refused } from "../../../base/statements/errors.js";
import { committeeTrust } from "../../../committee/node/published.js";
import type { IssuingOptions } from "../../../ca/node/published.js";

export type RecordOptions = Pick<IssuingOptions, "context" | "signingStatus" | "checks" | "nowSeconds">;

/**
 * Verifies an attestation record, and returns it if its verdict is positive.
 * @throws SwarmkeepError `not-attested` for a negative verdict; Refusal as `verifyAttestationRecord`
 */
export function positiveRecord(options: RecordOptions, encoded: Uint8Array): AttestationRecord {
  const { context, signingStatus, checks, nowSeconds } = options;
  const { committee, projection } = signingStatus.inOffice();
  const now = nowSeconds();
  // A thief of the previous group keys could forge a record, and keep its credential after these keys have ended.
  const trust = { ...committeeTrust(context, { committee, projection }, now), former: undefined };
  const record = verifyAttestationRecord(encoded, trust, now, checks.bls);
  const { index, reason } = record;
  if (reason === ATTESTATION_REASON.accepted) return record;
  throw refused(
    "not-attested",
    `the record of device ${index} says that it does not satisfy the policy`,
    "Restore the approved software, or ask the registrar to approve the new one.",
    { index, reason },
  );
}
