/**
 * A presentation: a device's certificate, a revocation proof, and a signature by the certified key over the verifier's
 * challenge (docs/protocol/certificates.md, section 2). `verifyPresentation` verifies it.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { COSE_ALG, COSE_TYP, type DeviceAlgorithm } from "../../base/statements/cose.js";
import { MAXIMUM_CERTIFICATE_LENGTH } from "./certificate.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type SignedObject, type Signer, decodeSignedObject, signObject } from "../../base/encoding/cose.js";
import { type DeviceKey, algorithmOf, isSignedByDevice } from "../../base/encoding/cose-key.js";
import { bytes, text, tuple } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";

/** Length of a challenge in bytes: long enough to be unguessable. */
export const CHALLENGE_LENGTH = { minimum: 16, maximum: 64 } as const;
/** Maximum length of the audience in bytes. */
export const MAXIMUM_AUDIENCE_LENGTH = 255;

const LIMITS: CborLimits = { maximumLength: 2_560, maximumDepth: 2 };

/** The three parts, encoded. */
export interface Presentation {
  readonly certificate: Uint8Array;
  readonly drlProof: Uint8Array;
  /** COSE_Sign1 of the answer, signed by the certified key. */
  readonly answer: Uint8Array;
}

export interface Answer {
  /** 16 to 64 bytes, chosen by the verifier for this presentation. */
  readonly challenge: Uint8Array;
  /** SHA-256 of the certificate's bytes. */
  readonly certificateHash: Uint8Array;
  /** The intended verifier, as agreed between both sides; may be empty. At most 255 bytes. */
  readonly audience: string;
}

const readPresentation = tuple<Presentation>({
  certificate: bytes(1, MAXIMUM_CERTIFICATE_LENGTH),
  drlProof: bytes(1, 1_280),
  answer: bytes(1, 640),
});
const readAnswer = tuple<Answer>({
  challenge: bytes(CHALLENGE_LENGTH.minimum, CHALLENGE_LENGTH.maximum),
  certificateHash: bytes(32),
  audience: text(
    `text of at most ${MAXIMUM_AUDIENCE_LENGTH} bytes`,
    (audience) => utf8ToBytes(audience).length <= MAXIMUM_AUDIENCE_LENGTH,
  ),
});

/**
 * Encodes a certificate, a revocation proof and a challenge response as one CBOR message.
 * @example
 * ```ts
 * encodePresentation(decodePresentation(presentation)); // => presentation
 * ```
 */
export function encodePresentation({ certificate, drlProof, answer }: Presentation): Uint8Array {
  return encodeCbor([certificate, drlProof, answer]);
}

/**
 * Decodes a CBOR-encoded `Presentation`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodePresentation(presentation).certificate; // => certificate
 * ```
 */
export function decodePresentation(encoded: Uint8Array): Presentation {
  return readPresentation(decodeCbor(encoded, "presentation", LIMITS), "presentation");
}

/**
 * Decodes a device's signed challenge response, without verifying the signature.
 * @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeAnswer(decodePresentation(presentation).answer).audience; // => "gate 7"
 * ```
 */
export function decodeAnswer(encoded: Uint8Array): Answer & SignedObject<DeviceAlgorithm> {
  const algorithms = [COSE_ALG.eddsa, COSE_ALG.es256];
  const object = decodeSignedObject(encoded, "answer", COSE_TYP.presentation, algorithms, LIMITS);
  return { ...object, ...readAnswer(decodeCbor(object.payload, "answer", LIMITS), "answer") };
}

export interface PresentationRequest {
  readonly certificate: Uint8Array;
  readonly drlProof: Uint8Array;
  readonly challenge: Uint8Array;
  readonly audience?: string;
  /** The certified key. */
  readonly key: DeviceKey;
  /** The EIP-712 domain separator of the mesh's TrustAnchor. */
  readonly externalAad: Uint8Array;
  /** Signs with the certified key. */
  readonly sign: Signer;
}

/**
 * Answers a challenge. @throws Refusal `malformed` if the challenge or the audience has an invalid length
 * @example
 * ```ts
 * const { externalAad } = trust;
 * const shown = { certificate, drlProof, challenge, audience: "gate 7", externalAad };
 * decodePresentation(await makePresentation({ ...shown, ...device })).drlProof; // => drlProof
 * ```
 */
export async function makePresentation(request: PresentationRequest): Promise<Uint8Array> {
  const { certificate, drlProof, challenge, audience = "", key, externalAad, sign } = request;
  const answer = [challenge, sha256(certificate), audience];
  readAnswer(answer, "answer");
  const kind = { typ: COSE_TYP.presentation, algorithm: algorithmOf(key) };
  return encodePresentation({
    certificate,
    drlProof,
    answer: await signObject(kind, externalAad, encodeCbor(answer), sign),
  });
}

/**
 * Verifies that the holder of `key` signed the answer. @throws Refusal `bad-signature`
 * @example
 * ```ts
 * const answer = decodeAnswer(decodePresentation(presentation).answer);
 * checkAnswerSignature(answer, device.key, trust.externalAad, checks.device); // => undefined
 * ```
 */
export function checkAnswerSignature(
  answer: SignedObject<DeviceAlgorithm>,
  key: DeviceKey,
  externalAad: Uint8Array,
  signatures: DeviceSignatures,
): void {
  if (!isSignedByDevice(answer, key, externalAad, signatures)) {
    throw new Refusal(
      "bad-signature",
      "the challenge is not signed with the certified key: the certificate may be copied",
    );
  }
}
