/**
 * The record of a machine's attestation: what the members of the committee judged, signed by the committee
 * (docs/protocol/attestation.md, section 3). It is a CWT with the claims of an Entity Attestation Token (RFC 9711),
 * and verifies offline.
 */
import { CLAIM, CLOCK_SKEW_SECONDS, COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { clockTime } from "../../base/statements/verifier-time.js";
import { type CertificateTrust, checkTrustEnd } from "./certificate.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { type DeviceKey, coseKey, readCoseKey } from "../../base/encoding/cose-key.js";
import { bytes, entry, map, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { keysOf } from "../../committee/core/succession.js";
import { type ExpectedAttestation, checkExpectation, expectAttested } from "./expected-attestation.js";

/** Maximum length of a record in bytes. */
export const MAXIMUM_RECORD_LENGTH = 600;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_RECORD_LENGTH, maximumDepth: 4 };
const KIND = { typ: COSE_TYP.attestationRecord, algorithm: COSE_ALG.bls } as const;

/** Reasons of a verdict. */
export const ATTESTATION_REASON = {
  accepted: 0,
  /** The policy does not name this kind of evidence. */
  kind: 1,
  /** The machine can be debugged by its host. */
  debug: 2,
  /** The evidence lacks a measurement that the policy demands. */
  missing: 3,
  /** A measurement has no approved value. */
  measurement: 4,
  /** A security version is too low. */
  version: 5,
  /** The vendor's status of the platform is not accepted. */
  status: 6,
} as const;
export type AttestationReason = (typeof ATTESTATION_REASON)[keyof typeof ATTESTATION_REASON];

export interface AttestationVerdict {
  readonly reason: AttestationReason;
  /** The kind, measurement, version or status that decided; otherwise empty. At most 128 bytes. */
  readonly detail: string;
  /** SHA-256 of all measurements. */
  readonly measurements: Uint8Array;
}

export interface AttestationRecord extends AttestationVerdict {
  /** The generation of the group keys that sign the record. */
  readonly generation: number;
  /** The subject's index in the mesh. */
  readonly index: number;
  /** The subject's certified key. */
  readonly key: DeviceKey;
  /** Number of the kind of evidence. */
  readonly kind: number;
  /** SHA-256 of the appraisal policy. */
  readonly policy: Uint8Array;
  /** The data to which the evidence was bound, 32 bytes: identifies the request. */
  readonly nonce: Uint8Array;
  /** Seconds since 1970: the time of the revocation head in the request. */
  readonly issued: number;
  readonly expires: number;
}

/** Key of the COSE_Key in `cnf` (RFC 8747, section 3.2). */
const COSE_KEY_MEMBER = 1;

const readClaims = map({
  expires: entry(CLAIM.exp, uint()),
  issued: entry(CLAIM.iat, uint()),
  confirmation: entry(CLAIM.cnf, map({ key: entry(COSE_KEY_MEMBER, readCoseKey) })),
  nonce: entry(CLAIM.nonce, bytes(32)),
  verdict: entry(
    CLAIM.attestation,
    tuple({
      generation: uint(),
      index: uint(),
      kind: uint(0xff),
      reason: oneOf(...Object.values(ATTESTATION_REASON)),
      detail: text("printable ASCII of at most 128 characters", (detail) => /^[\x20-\x7e]{0,128}$/.test(detail)),
      measurements: bytes(32),
      policy: bytes(32),
    }),
  ),
});

/**
 * The payload that members sign.
 * @example
 * ```ts
 * decodeAttestationPayload(attestationPayload(attested)).reason; // => 0
 * ```
 */
export function attestationPayload(record: AttestationRecord): Uint8Array {
  const { generation, index, kind, reason, detail, measurements, policy } = record;
  return encodeCbor(
    new Map<number, CborValue>([
      [CLAIM.exp, record.expires],
      [CLAIM.iat, record.issued],
      [CLAIM.cnf, new Map([[COSE_KEY_MEMBER, coseKey(record.key)]])],
      [CLAIM.nonce, record.nonce],
      [CLAIM.attestation, [generation, index, kind, reason, detail, measurements, policy]],
    ]),
  );
}

/**
 * Decodes a CBOR-encoded `AttestationRecord`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeAttestationPayload(attestationPayload(attested)).index; // => attested.index
 * ```
 */
export function decodeAttestationPayload(payload: Uint8Array): AttestationRecord {
  const { confirmation, verdict, ...times } = readClaims(decodeCbor(payload, "record", LIMITS), "record");
  if (times.issued >= times.expires) {
    throw malformed("record.expires", `${when(times.expires)} is not after issued, ${when(times.issued)}`);
  }
  return { ...times, ...verdict, key: confirmation.key };
}

/**
 * Returns the bytes that the committee signs for an attestation record.
 * @example
 * ```ts
 * const payload = attestationPayload(attested);
 * const signature = signByBls(attestationToSign(trust.externalAad, payload));
 * decodeAttestationRecord(encodeAttestationRecord(payload, signature)).index; // => attested.index
 * ```
 */
export function attestationToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

/**
 * Encodes an attestation record's payload and signature as COSE_Sign1.
 * @example
 * ```ts
 * const record = encodeAttestationRecord(attestationPayload(attested), new Uint8Array(96));
 * record.length < 600; // => true
 * ```
 */
export function encodeAttestationRecord(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * const record = encodeAttestationRecord(attestationPayload(attested), new Uint8Array(96));
 * decodeAttestationRecord(record).kind; // => 1
 * ```
 */
export function decodeAttestationRecord(
  encoded: Uint8Array,
): AttestationRecord & { readonly payload: Uint8Array; readonly signature: Uint8Array } {
  const { payload, signature } = decodeSignedObject(encoded, "record", KIND.typ, [COSE_ALG.bls], LIMITS);
  return { ...decodeAttestationPayload(payload), payload, signature };
}

/**
 * Verifies offline that the expected device has passed the expected policy, and that the record is valid now. It does
 * not show whether the device is revoked.
 * @param now seconds since 1970; undefined for the system's time
 * @throws SwarmkeepError `expectation-missing`, `bad-time`, `other-device`, `other-policy`, `not-attested`; Refusal `malformed`,
 * `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid` or `expired`
 * @example
 * ```ts
 * const payload = attestationPayload(attested);
 * const record = encodeAttestationRecord(payload, signByBls(attestationToSign(trust.externalAad, payload)));
 * const expected = { device: attested.index, policy: attested.policy };
 * verifyAttestationRecord(record, expected, trust, now, nobleBls).expires; // => attested.expires
 * verifyAttestationRecord(record, { ...expected, policy: new Uint8Array(32).fill(9) }, trust, now, nobleBls); // throws "other-policy"
 * ```
 */
export function verifyAttestationRecord(
  encoded: Uint8Array,
  expected: ExpectedAttestation,
  trust: CertificateTrust,
  now: number | undefined,
  bls: SwarmSignatures,
): AttestationRecord {
  checkExpectation(expected);
  const time = clockTime(now);
  checkTrustEnd(trust, time);
  const record = authenticRecord(encoded, trust, time, bls);
  expectAttested(record, expected);
  expectPassed(record);
  return record;
}

/**
 * Checks that the machine has passed its attestation.
 * @param verdict describes a failure; by default with the name of its reason
 * @throws SwarmkeepError `not-attested`
 */
export function expectPassed(record: AttestationRecord, verdict?: string): void {
  const { index, reason, detail } = record;
  if (reason === ATTESTATION_REASON.accepted) return;
  const [name] = Object.entries(ATTESTATION_REASON).find(([, value]) => value === reason) ?? [];
  throw refused(
    "not-attested",
    `device ${index} does not satisfy the policy: ${verdict ?? `${name} ${detail}`.trimEnd()}`,
    "Restore the approved software, or ask the registrar to approve the new one: `swarmkeep attest policy diff` shows all differences.",
    { index, reason, detail },
  );
}

/**
 * Returns a record that the committee signed and that is valid now, whatever its device, policy and verdict.
 * @param now seconds since 1970
 * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid` or
 * `expired`
 */
export function authenticRecord(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: number,
  bls: SwarmSignatures,
): AttestationRecord {
  const { payload, signature, ...record } = decodeAttestationRecord(encoded);
  const keys = keysOf(record.generation, trust, now);
  if (!bls.verify(keys.bls, attestationToSign(trust.externalAad, payload), signature)) {
    throw new Refusal("bad-signature", "the record is not signed by the group key of this mesh, chain and contract");
  }
  // These forms of the comparisons also refuse NaN.
  if (!(now >= record.issued - CLOCK_SKEW_SECONDS)) {
    const problem = `the record is from ${when(record.issued)}, and the current time is ${when(now)}`;
    throw new Refusal("not-yet-valid", problem);
  }
  if (!(now < record.expires)) {
    const advice = "The machine has to attest again.";
    const problem = `the record expired at ${when(record.expires)}, and the current time is ${when(now)}`;
    throw new Refusal("expired", problem, { advice });
  }
  return record;
}
