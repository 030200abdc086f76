/**
 * Appraises evidence against a policy. The verdict depends only on the arguments, so members with the same inputs sign
 * the same record.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type AttestationVerdict, attestationPayload } from "../../ca/core/attestation-record.js";
import { attestationNonce } from "../core/attestation-request.js";
import { encodeCbor } from "../../base/encoding/cbor.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { SignedDrlHead } from "../../ca/core/drl.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { EvidenceError } from "./errors.js";
import { type Claims, ENDORSEMENT_AUTHORITY, type EvidenceKind } from "./evidence.js";
import { judge } from "./findings.js";
import { evidenceKind } from "./kinds.js";
import { type AttestationPolicy, decodePolicy, policyDigest } from "./policy.js";
import { type ActivationTrust, verifyActivation } from "./tpm/activation.js";

/** Digest of the CBOR array [[name, value], ...] by ascending name. */
export function measurementsDigest({ measurements }: Pick<Claims, "measurements">): Uint8Array {
  return sha256(encodeCbor([...measurements].toSorted(([a], [b]) => (a < b ? -1 : 1))));
}

/**
 * The key of the attested machine, and the data needed to verify the committee's activation statement about its TPM.
 */
export interface Attester {
  readonly key: DeviceKey;
  readonly trust: ActivationTrust;
}

/**
 * Adds the endorsement key's CA to the measurements, after checking that the machine's key is in the attested hardware.
 * Otherwise one machine's hardware could attest for another machine.
 * @throws Refusal or EvidenceError if the committee has not activated this hardware, or if the hardware certifies a key
 *   that is not the machine's
 */
function withEndorsement(claims: Claims, { key, trust }: Attester): Claims {
  const { endorsement, measurements } = claims;
  if (endorsement === undefined) return claims;
  const { attestationKey, authority } = verifyActivation(endorsement.activation, trust);
  if (!equalBytes(attestationKey, endorsement.attestationKey)) {
    throw new EvidenceError("evidence-unbound", "evidence.endorsement", "is about another attestation key");
  }
  if (!isSameKey(endorsement.deviceKey, key)) {
    throw new EvidenceError("evidence-unbound", "evidence.endorsement", "certifies a key that is not the machine's");
  }
  return { ...claims, measurements: new Map([...measurements, [ENDORSEMENT_AUTHORITY, authority]]) };
}

export interface AppraisalOptions {
  readonly policy: AttestationPolicy;
  /** The data to which the evidence has to be bound. */
  readonly nonce: Uint8Array;
  /** Seconds since 1970. */
  readonly time: number;
  readonly attester: Attester;
}

/**
 * Verifies evidence, checks that it is bound to `nonce`, and returns the facts that it proves.
 * @throws as `appraise`
 */
function boundClaims(kind: EvidenceKind, evidence: Uint8Array, { nonce, time, attester }: AppraisalOptions): Claims {
  const claims = withEndorsement(kind.verify(evidence, time), attester);
  if (equalBytes(claims.nonce, nonce)) return claims;
  throw new EvidenceError("evidence-unbound", "evidence.nonce", "belongs to another request, machine or mesh");
}

function verdictOn(kind: EvidenceKind, claims: Claims, policy: AttestationPolicy): AttestationVerdict {
  return { ...judge(claims, kind, policy), measurements: measurementsDigest(claims) };
}

/**
 * Verifies evidence and evaluates its claims against the policy.
 * @throws Refusal or EvidenceError if the evidence is not genuine, not valid at the time, or bound to other data
 */
export function appraise(kind: EvidenceKind, evidence: Uint8Array, options: AppraisalOptions): AttestationVerdict {
  return verdictOn(kind, boundClaims(kind, evidence, options), options.policy);
}

/** The inputs from which an attestation record is computed. */
export interface Appraisal {
  /** The index of the attested device. */
  readonly index: number;
  readonly key: DeviceKey;
  /** Number of the kind of evidence. */
  readonly kind: number;
  readonly evidence: Uint8Array;
  /** The encoded appraisal policy. */
  readonly policy: Uint8Array;
  /** A verified revocation head. Its timestamp serves as the appraisal time, so that all members use the same time. */
  readonly head: Pick<SignedDrlHead, "head" | "bls">;
  /** The group key that signs the attestation record, and the mesh's domain separator. */
  readonly trust: ActivationTrust;
}

export interface Appraised {
  readonly payload: Uint8Array;
  readonly claims: Claims;
}

/**
 * Returns the payload of a machine's attestation record. The machine and each member compute it independently.
 * @throws Refusal or EvidenceError: see `appraise`
 */
export function appraised(appraisal: Appraisal): Appraised {
  const { index, key, kind, evidence, head, trust } = appraisal;
  const { generation, externalAad } = trust;
  const { issued } = head.head;
  const policy = decodePolicy(appraisal.policy);
  const policyHash = policyDigest(appraisal.policy);
  const nonce = attestationNonce(head, { index, key, policyHash }, externalAad);
  const claims = boundClaims(evidenceKind(kind), evidence, { policy, nonce, time: issued, attester: { key, trust } });
  const verdict = verdictOn(evidenceKind(kind), claims, policy);
  const times = { issued, expires: issued + policy.maximumAge };
  const payload = attestationPayload({ generation, index, key, kind, policy: policyHash, nonce, ...times, ...verdict });
  return { payload, claims };
}

/** Appraises evidence and returns the payload of the resulting attestation record. @throws as `appraised` */
export function recordPayload(appraisal: Appraisal): Uint8Array {
  return appraised(appraisal).payload;
}
