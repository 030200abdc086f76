/**
 * A machine's request for an attestation record (docs/protocol/attestation.md, section 3). The evidence is bound to
 * `attestationNonce`. The machine signs the evidence's digest, so that nobody else can submit evidence in its name. It
 * signs with its certified key, with its manifest key, or with a key that the code of its first boot vouches for.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { COSE_ALG, COSE_TYP, type DeviceAlgorithm } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { type CertificateTrust, MAXIMUM_CERTIFICATE_LENGTH, verifyCertificate } from "../../ca/core/certificate.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type SignedObject, type Signer, decodeSignedObject, signObject } from "../../base/encoding/cose.js";
import { type DeviceKey, algorithmOf, coseKey, isSignedByDevice, readCoseKey } from "../../base/encoding/cose-key.js";
import { type SignedDrlHead, decodeSignedDrlHead, encodeSignedDrlHead } from "../../ca/core/drl.js";
import { checkManifest } from "../../ca/core/manifest.js";
import { type Reader, bytes, extendedTuple, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type Enrolment, enrolmentValue, readEnrolment } from "../../ca/core/request.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { clockTime } from "../../base/statements/verifier-time.js";

/** Maximum lengths in bytes of the parts of a request that are sent beside the signed object. */
export const MAXIMUM_EVIDENCE_LENGTH = 278_528;
export const MAXIMUM_POLICY_LENGTH = 65_536;
const SIGNED_LIMITS: CborLimits = { maximumLength: 4_096, maximumDepth: 4 };
/** Maximum length of a whole request in bytes. */
export const MAXIMUM_ATTESTATION_LENGTH = MAXIMUM_EVIDENCE_LENGTH + MAXIMUM_POLICY_LENGTH + 4_608;

/** Shows that a device knows the code of its first boot. */
export interface CodeProof {
  readonly ticket: string;
  /** The key that is derived from the code. */
  readonly key: DeviceKey;
  /** Its signature over `certifiedKeyProof` of the key that signs the claim. */
  readonly signature: Uint8Array;
}

/** Identifies a device that has no certificate yet by its manifest entry. */
export interface Enrolling {
  readonly index: number;
  readonly enrolment: Enrolment;
  /** Vouches for the key in `enrolment` instead of the manifest. Only members can check it. */
  readonly code?: CodeProof | undefined;
}

/** The part of an attestation request that the machine signs. */
export interface AttestationClaim {
  /** The newest revocation head that the machine knows, with the committee's signature. */
  readonly head: SignedDrlHead;
  /** Number of the kind of evidence. */
  readonly kind: number;
  /** SHA-256 of policy, evidence, and the payload of the record that the machine expects. */
  readonly policyHash: Uint8Array;
  readonly evidenceHash: Uint8Array;
  readonly recordHash: Uint8Array;
  /** RFC 9266 `tls-exporter` of the connection, 32 bytes. */
  readonly channelBinding: Uint8Array;
  /** The machine's encoded certificate, or its manifest entry. The key in it signs the claim. */
  readonly identity: Uint8Array | Enrolling;
  /** The key to attest, if it differs from the key that signs the claim. */
  readonly key?: DeviceKey | undefined;
}

export interface AttestationRequest {
  /** COSE_Sign1 of the claim, by the certified key. */
  readonly claim: Uint8Array;
  /** Encoded appraisal policy. */
  readonly policy: Uint8Array;
  readonly evidence: Uint8Array;
}

/**
 * Computes the 32-byte nonce to which evidence has to be bound. It prevents the use of evidence that is older than the
 * revocation head, or made for another machine, key, mesh or policy. It covers the head's signature, because anybody
 * can guess the content of a future head, but fewer than t members cannot sign it.
 * @example
 * ```ts
 * const subject = { index: 256, key: device.key, policyHash: new Uint8Array(32) };
 * attestationNonce(claim.head, subject, trust.externalAad).length; // => 32
 * ```
 */
export function attestationNonce(
  { bls }: Pick<SignedDrlHead, "bls">,
  { index, key, policyHash }: { readonly index: number; readonly key: DeviceKey; readonly policyHash: Uint8Array },
  externalAad: Uint8Array,
): Uint8Array {
  const request = encodeCbor([externalAad, bls, index, coseKey(key), policyHash]);
  return sha256(concatBytes(utf8ToBytes(TAG.attestationNonce), request));
}

const readCodeProof = tuple<CodeProof>({
  ticket: text("32 hexadecimal digits", (ticket) => /^[0-9a-f]{32}$/.test(ticket)),
  key: readCoseKey,
  signature: bytes(64),
});
const readEnrolling = extendedTuple({ index: uint(), enrolment: readEnrolment }, { code: readCodeProof });

function enrollingValue({ index, enrolment, code }: Enrolling): CborValue {
  const proof = code === undefined ? [] : [[code.ticket, coseKey(code.key), code.signature]];
  return [index, enrolmentValue(enrolment), ...proof];
}

const readIdentity: Reader<Uint8Array | Enrolling> = (value, field) =>
  Array.isArray(value) ? readEnrolling(value, field) : bytes(1, MAXIMUM_CERTIFICATE_LENGTH)(value, field);
const readClaim = extendedTuple(
  {
    head: bytes(1, 512),
    kind: uint(0xff),
    policyHash: bytes(32),
    evidenceHash: bytes(32),
    recordHash: bytes(32),
    channelBinding: bytes(32),
    identity: readIdentity,
  },
  { key: readCoseKey },
);
const readRequest = tuple<AttestationRequest>({
  claim: bytes(1, SIGNED_LIMITS.maximumLength),
  policy: bytes(1, MAXIMUM_POLICY_LENGTH),
  evidence: bytes(1, MAXIMUM_EVIDENCE_LENGTH),
});

/**
 * Encodes an attestation request as CBOR.
 * @example
 * ```ts
 * const parts = { claim: message, policy: message, evidence: message };
 * decodeAttestationRequest(encodeAttestationRequest(parts)).policy; // => message
 * ```
 */
export function encodeAttestationRequest({ claim, policy, evidence }: AttestationRequest): Uint8Array {
  return encodeCbor([claim, policy, evidence]);
}

/**
 * Decodes a CBOR-encoded `AttestationRequest`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * const parts = { claim: message, policy: message, evidence: message };
 * decodeAttestationRequest(encodeAttestationRequest(parts)).evidence; // => message
 * ```
 */
export function decodeAttestationRequest(encoded: Uint8Array): AttestationRequest {
  const limits = { maximumLength: MAXIMUM_ATTESTATION_LENGTH, maximumDepth: 1 };
  return readRequest(decodeCbor(encoded, "request", limits), "request");
}

/**
 * Signs an attestation claim with the device's key.
 * @example
 * ```ts
 * const signed = await signAttestationClaim(claim, device, trust.externalAad);
 * decodeAttestationClaim(signed).claim.kind; // => 1
 * ```
 */
export function signAttestationClaim(
  claim: AttestationClaim,
  signer: { readonly key: DeviceKey; readonly sign: Signer },
  externalAad: Uint8Array,
): Promise<Uint8Array> {
  const { head, kind, policyHash, evidenceHash, recordHash, channelBinding, identity, key } = claim;
  const hashes = [policyHash, evidenceHash, recordHash];
  const own = identity instanceof Uint8Array ? identity : enrollingValue(identity);
  const fields = [encodeSignedDrlHead(head), kind, ...hashes, channelBinding, own];
  const payload = encodeCbor(key === undefined ? fields : [...fields, coseKey(key)]);
  const type = { typ: COSE_TYP.attestationRequest, algorithm: algorithmOf(signer.key) };
  return signObject(type, externalAad, payload, signer.sign);
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * const signed = await signAttestationClaim(claim, device, trust.externalAad);
 * decodeAttestationClaim(signed).claim.identity; // => certificate
 * ```
 */
export function decodeAttestationClaim(
  encoded: Uint8Array,
): SignedObject<DeviceAlgorithm> & { readonly claim: AttestationClaim } {
  const algorithms = [COSE_ALG.eddsa, COSE_ALG.es256];
  const object = decodeSignedObject(encoded, "claim", COSE_TYP.attestationRequest, algorithms, SIGNED_LIMITS);
  const { head, ...claim } = readClaim(decodeCbor(object.payload, "claim", SIGNED_LIMITS), "claim");
  return { ...object, claim: { ...claim, head: decodeSignedDrlHead(head) } };
}

/** The machine of a verified request. */
export interface AttestedSubject {
  readonly index: number;
  /** The key that the record is about. */
  readonly key: DeviceKey;
  /**
   * The manifest entry, whose batch the caller must check on the ledger; undefined if the machine has a certificate.
   */
  readonly enrolment: Enrolment | undefined;
}

/**
 * Verifies that a request comes from a machine with a valid certificate or in a manifest, and that its policy and
 * evidence match the signed hashes. The caller has to check the channel binding, the head, and that the machine is
 * registered and not revoked.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal
 * @example
 * ```ts
 * const parts = { policy: message, evidence: message };
 * const hashes = { policyHash: sha256(message), evidenceHash: sha256(message) };
 * const signed = await signAttestationClaim({ ...claim, ...hashes }, device, trust.externalAad);
 * verifyAttestationRequest({ claim: signed, ...parts }, trust, now, checks).subject.index; // => fields.index
 * ```
 */
export function verifyAttestationRequest(
  request: AttestationRequest,
  trust: CertificateTrust,
  now: number | undefined,
  checks: SignatureChecks,
): AttestationClaim & { readonly subject: AttestedSubject } {
  const time = clockTime(now);
  return verifyRequestOf((identity) => signerOf(identity, trust, time, checks), request, trust, checks);
}

/** The variant of `verifyAttestationRequest` for members, which accept further identities. */
export function verifyRequestOf(
  identify: (identity: AttestationClaim["identity"]) => AttestedSubject,
  { claim: encoded, policy, evidence }: AttestationRequest,
  trust: CertificateTrust,
  checks: SignatureChecks,
): AttestationClaim & { readonly subject: AttestedSubject } {
  const signed = decodeAttestationClaim(encoded);
  const { claim } = signed;
  const signer = identify(claim.identity);
  if (!isSignedByDevice(signed, signer.key, trust.externalAad, checks.device))
    throw new Refusal("bad-signature", "the request is not signed by the device in its certificate or manifest");
  if (!equalBytes(sha256(policy), claim.policyHash) || !equalBytes(sha256(evidence), claim.evidenceHash)) {
    throw new Refusal("bad-signature", "the policy or the evidence differs from what the device signed");
  }
  return { ...claim, subject: { ...signer, key: claim.key ?? signer.key } };
}

/** Verifies a certificate that is valid now, or a manifest entry. @throws Refusal */
export function signerOf(
  identity: AttestationClaim["identity"],
  trust: CertificateTrust,
  now: number,
  checks: SignatureChecks,
): AttestedSubject {
  if (identity instanceof Uint8Array) {
    const { index, key } = verifyCertificate(identity, trust, now, checks);
    return { index, key, enrolment: undefined };
  }
  const { index, enrolment } = identity;
  checkManifest({ ...enrolment, index }, enrolment);
  return { index, key: enrolment.key, enrolment };
}
