/**
 * The swarm's statement that an attestation key is in the same TPM as a certified endorsement key
 * (docs/protocol/attestation.md, section 5). Each of t members has challenged the TPM by itself, since the answer to
 * a challenge proves nothing to others.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../../base/encoding/cose.js";
import { bytes, list, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import type { SwarmSignatures } from "../../../base/encoding/signatures.js";
import { MAXIMUM_X509_LENGTH } from "../../../base/encoding/x509/x509-frame.js";
import { COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import { EvidenceError } from "../errors.js";
import { keyOfInfo } from "../keys.js";
import { MAXIMUM_CHAIN, verifyEndorsementChain } from "../vendor-certificate.js";
import { type TpmCredential, makeCredential } from "./make-credential.js";
import { parsePublicArea } from "./structures.js";

/** Maximum length of a signed statement in bytes. */
export const MAXIMUM_ACTIVATION_LENGTH = 384;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_ACTIVATION_LENGTH, maximumDepth: 2 };
const KIND = { typ: COSE_TYP.tpmActivation, algorithm: COSE_ALG.bls } as const;
const FIELD = "activation";

export interface TpmActivation {
  /** The generation of the group keys that sign this statement. */
  readonly generation: number;
  /** SHA-256 of the certificates of the endorsement key, and of the authority at the end of its chain. */
  readonly certificate: Uint8Array;
  readonly authority: Uint8Array;
  /** The TPM's name of the attestation key. */
  readonly attestationKey: Uint8Array;
}

const readActivation = tuple<TpmActivation>({
  generation: uint(),
  certificate: bytes(32),
  authority: bytes(32),
  attestationKey: bytes(34, 66),
});

export function activationPayload(activation: TpmActivation): Uint8Array {
  const { generation, certificate, authority, attestationKey } = activation;
  return encodeCbor([generation, certificate, authority, attestationKey]);
}

/**
 * Returns the bytes that the committee signs for an activation statement.
 * @param externalAad the EIP-712 domain separator of the mesh's TrustAnchor
 */
export function activationToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

export function encodeActivation(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/** The data needed to verify the current committee's statements. */
export interface ActivationTrust {
  readonly externalAad: Uint8Array;
  readonly generation: number;
  /** The mesh's BLS group key. */
  readonly groupKey: Uint8Array;
  readonly bls: SwarmSignatures;
}

/**
 * Verifies and decodes an activation statement. Only the current generation of group keys is accepted: accepting the
 * previous one for a limited time would make the result depend on the verifier's clock.
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError `evidence-untrusted`
 */
export function verifyActivation(encoded: Uint8Array, trust: ActivationTrust): TpmActivation {
  const { payload, signature } = decodeSignedObject(encoded, FIELD, KIND.typ, [COSE_ALG.bls], LIMITS);
  const activation = readActivation(decodeCbor(payload, FIELD, LIMITS), FIELD);
  const isSigned =
    activation.generation === trust.generation &&
    trust.bls.verify(trust.groupKey, activationToSign(trust.externalAad, payload), signature);
  if (isSigned) return activation;
  throw new EvidenceError("evidence-untrusted", FIELD, "is not signed by the current group key of this mesh");
}

/** A machine's request to a member: at first for a challenge, then with the decrypted secret for the member's signature. */
export interface ActivationRequest {
  /** Certificate of the endorsement key, and those up to the authority that policies name. DER. */
  readonly chain: readonly Uint8Array[];
  /** TPM2B_PUBLIC. */
  readonly endorsementKey: Uint8Array;
  readonly attestationKey: Uint8Array;
  readonly secret: Uint8Array | null;
}

/** Length of a challenge's secret in bytes. */
export const SECRET_LENGTH = 32;
/** Maximum length of a request in bytes. */
export const MAXIMUM_ACTIVATION_REQUEST = MAXIMUM_CHAIN * MAXIMUM_X509_LENGTH + 4_096;
const REQUEST_LIMITS: CborLimits = { maximumLength: MAXIMUM_ACTIVATION_REQUEST, maximumDepth: 2 };
const readRequest = tuple<ActivationRequest>({
  chain: list(bytes(1, MAXIMUM_X509_LENGTH), 2, MAXIMUM_CHAIN),
  endorsementKey: bytes(1, 1_024),
  attestationKey: bytes(1, 1_024),
  secret: nullable(bytes(SECRET_LENGTH)),
});
const readCredential = tuple<TpmCredential>({ object: bytes(1, 256), seed: bytes(1, 1_024) });

export function encodeActivationRequest({ chain, ...rest }: ActivationRequest): Uint8Array {
  return encodeCbor([[...chain], rest.endorsementKey, rest.attestationKey, rest.secret]);
}

/** Decodes a CBOR-encoded `ActivationRequest`. @throws Refusal `malformed`, like every decoder here */
export function decodeActivationRequest(encoded: Uint8Array): ActivationRequest {
  return readRequest(decodeCbor(encoded, "request", REQUEST_LIMITS), "request");
}

export function encodeCredential({ object, seed }: TpmCredential): Uint8Array {
  return encodeCbor([object, seed]);
}

export function decodeCredential(encoded: Uint8Array): TpmCredential {
  return readCredential(decodeCbor(encoded, "credential", { maximumLength: 2_048, maximumDepth: 1 }), "credential");
}

/** A checked request. */
export interface Activatable {
  /** The statement, which is true if the machine decrypts a challenge. */
  readonly activation: TpmActivation;
  /** Encrypts a secret that only this TPM with this attestation key decrypts. */
  challenge(secret: Uint8Array): TpmCredential;
}

/**
 * Checks the certificate of the endorsement key, and both keys.
 * @param time seconds since 1970
 * @throws Refusal; EvidenceError
 */
export function checkActivationRequest(request: ActivationRequest, generation: number, time: number): Activatable {
  const { leaf } = verifyEndorsementChain(request.chain, time);
  const endorsementKey = parsePublicArea(request.endorsementKey, "endorsement key", "request.endorsementKey");
  if (!endorsementKey.key.equals(keyOfInfo(leaf.key, "request.chain[0]"))) {
    throw new EvidenceError("evidence-forged", "request.endorsementKey", "is not the key in its certificate");
  }
  const { name } = parsePublicArea(request.attestationKey, "attestation key", "request.attestationKey");
  const [certificate, authority] = [request.chain[0], request.chain.at(-1)] as [Uint8Array, Uint8Array];
  return {
    activation: { generation, certificate: sha256(certificate), authority: sha256(authority), attestationKey: name },
    challenge: (secret) => makeCredential(endorsementKey, name, secret),
  };
}
