/**
 * Messages of a registrar's trial of a policy (docs/protocol/attestation.md, section 12). In a trial, members
 * appraise the devices' latest evidence against an appraisal policy that is not set yet.
 */
import { ATTESTATION_REASON, type AttestationVerdict } from "../../ca/core/attestation-record.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_POLICY_LENGTH } from "./attestation-request.js";

export const TRIAL_REQUEST_BYTES = MAXIMUM_POLICY_LENGTH + 128;
/** Devices in one answer. */
export const TRIAL_PAGE = 64;
export const TRIAL_PAGE_BYTES = TRIAL_PAGE * 160 + 32;
/** Seconds by which the time of a request may differ from a member's clock. */
export const TRIAL_SECONDS = 600;

export interface TrialRequest {
  readonly fleetId: number;
  /** Seconds since 1970. */
  readonly issued: number;
  /** The encoded policy to test. */
  readonly policy: Uint8Array;
  /** The registrar's signature over the `PolicyTrial` statement. */
  readonly signature: Uint8Array;
  /** The device index at which the requested page of verdicts starts. */
  readonly from: number;
}

export interface TrialVerdict extends Pick<AttestationVerdict, "reason" | "detail"> {
  readonly index: number;
  /** Issue time of the attestation record for which the device submitted this evidence. */
  readonly issued: number;
  readonly kind: number;
}

export interface TrialPage {
  /** The verdicts, sorted by device index. */
  readonly verdicts: readonly TrialVerdict[];
  readonly next: number | null;
  /** Number of registered devices in the fleet. */
  readonly devices: number;
}

const readRequest = tuple<TrialRequest>({
  fleetId: uint(),
  issued: uint(),
  policy: bytes(1, MAXIMUM_POLICY_LENGTH),
  signature: bytes(65),
  from: uint(),
});
const readVerdict = tuple<TrialVerdict>({
  index: uint(),
  issued: uint(0xffff_ffff),
  kind: uint(0xff),
  reason: oneOf(...Object.values(ATTESTATION_REASON)),
  detail: text("printable ASCII of at most 128 characters", (detail) => /^[ -~]{0,128}$/.test(detail)),
});
const readPage = tuple<TrialPage>({
  verdicts: list(readVerdict, 0, TRIAL_PAGE),
  next: nullable(uint()),
  devices: uint(),
});

export function encodeTrialRequest({ fleetId, issued, policy, signature, from }: TrialRequest): Uint8Array {
  return encodeCbor([fleetId, issued, policy, signature, from]);
}

/** Decodes a CBOR-encoded `TrialRequest`. @throws Refusal `malformed` */
export function decodeTrialRequest(encoded: Uint8Array): TrialRequest {
  return readRequest(decodeCbor(encoded, "trial", { maximumLength: TRIAL_REQUEST_BYTES, maximumDepth: 1 }), "trial");
}

export function encodeTrialPage({ verdicts, next, devices }: TrialPage): Uint8Array {
  return encodeCbor([
    verdicts.map(({ index, issued, kind, reason, detail }) => [index, issued, kind, reason, detail]),
    next,
    devices,
  ]);
}

/** Decodes a CBOR-encoded `TrialPage`. @throws Refusal `malformed` */
export function decodeTrialPage(encoded: Uint8Array): TrialPage {
  return readPage(decodeCbor(encoded, "verdicts", { maximumLength: TRIAL_PAGE_BYTES, maximumDepth: 3 }), "verdicts");
}
