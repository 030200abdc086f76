/**
 * A notice of absence: the entry of the log by which the committee states that devices of one word have missed their
 * first deadline (docs/protocol/attestation.md, section 7). It has the form of a record's payload, so that a
 * batch has one kind of entry, and is never signed as a record.
 */
import { ATTESTATION_REASON, type AttestationRecord, attestationPayload } from "../../ca/core/attestation-record.js";
import { NO_KEY } from "../../ca/core/first-boot.js";

/** No kind of evidence has this number. */
const NO_EVIDENCE = 0;
/** Seconds for which members keep a batch with a notice. */
const KEPT_SECONDS = 86_400;
const ZEROS = new Uint8Array(32);

/** @param index a device of the word that has no record */
export function absenceNotice(index: number, issued: number): Uint8Array {
  return attestationPayload({
    generation: 0,
    index,
    key: NO_KEY,
    kind: NO_EVIDENCE,
    reason: ATTESTATION_REASON.missing,
    detail: "attestation",
    measurements: ZEROS,
    policy: ZEROS,
    nonce: ZEROS,
    issued,
    expires: issued + KEPT_SECONDS,
  });
}

export function isAbsenceNotice({ kind }: Pick<AttestationRecord, "kind">): boolean {
  return kind === NO_EVIDENCE;
}
