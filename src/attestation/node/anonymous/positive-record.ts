/** Verifies an attestation record that a machine shows to this member. */
import { type AttestationRecord, authenticRecord, expectPassed } from "../../../ca/core/attestation-record.js";
import { committeeTrust } from "../../../committee/node/published.js";
import type { IssuingOptions } from "../../../ca/node/published.js";

export type RecordOptions = Pick<IssuingOptions, "context" | "signingStatus" | "checks" | "nowSeconds">;

/**
 * Verifies an attestation record, and returns it if its verdict is positive.
 * @throws SwarmkeepError `not-attested` for a negative verdict; Refusal as `authenticRecord`
 */
export function positiveRecord(options: RecordOptions, encoded: Uint8Array): AttestationRecord {
  const { context, signingStatus, checks, nowSeconds } = options;
  const { committee, projection } = signingStatus.inOffice();
  const now = nowSeconds();
  // A thief of the previous group keys could forge a record, and keep its credential after these keys have ended.
  const trust = { ...committeeTrust(context, { committee, projection }, now), former: undefined };
  const record = authenticRecord(encoded, trust, now, checks.bls);
  expectPassed(record);
  return record;
}
