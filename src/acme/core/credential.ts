/**
 * Key identifiers and secrets of external account bindings (docs/protocol/acme.md, section 1). A validator has to
 * know the secret to verify a binding, but stores nothing, and clients log their key identifier and their account's
 * URL. So the secret is encapsulated to the group key, as in Boneh and Franklin's identity-based encryption: the
 * committee's signature over an identity is the key that decrypts for it.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { decodePublicKey, hashToG2 } from "../../base/crypto/bls.js";
import type { Randomness } from "../../base/crypto/bytes.js";
import { type G1Point, type G2Point, g1, randomScalar } from "../../base/crypto/group.js";
import { decodeG2 } from "../../base/crypto/points.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";

/**
 * The credential's format, which the registrar signs in the entry's device class field. For `derived`
 * (`derived-credential.ts`), the MAC key is computed from the credential. For `bound`, the code hash field
 * contains the secret's public key.
 */
export const CREDENTIAL_FORM = { derived: 0, bound: 1 } as const;

/** The key identifier of a `bound` credential. */
export interface AcmeKeyId {
  readonly credential: Uint8Array;
  /**
   * The encapsulated secret: a G1 point, 48 bytes. Account URLs omit it, and without it not even the committee can
   * compute the secret.
   */
  readonly capsule: Uint8Array;
  /**
   * The secret's signature over the capsule. It keeps anyone who copies the credential from an account URL from making
   * members decrypt arbitrary capsules.
   */
  readonly signature: Uint8Array;
}

const LIMITS = { maximumLength: 1_024, maximumDepth: 1 };
const readKeyId = tuple<AcmeKeyId>({ credential: bytes(1, 512), capsule: bytes(48), signature: bytes(64) });

export function encodeAcmeKeyId({ credential, capsule, signature }: AcmeKeyId): Uint8Array {
  return encodeCbor([credential, capsule, signature]);
}

/** Decodes a CBOR-encoded `AcmeKeyId`. @throws Refusal `malformed` */
export function decodeAcmeKeyId(encoded: Uint8Array): AcmeKeyId {
  return readKeyId(decodeCbor(encoded, "keyId", LIMITS), "keyId");
}

/** Whether a key identifier is an `AcmeKeyId` (a CBOR array of three) rather than a `derived` credential (of four). */
export function isAcmeKeyId(encoded: Uint8Array): boolean {
  return encoded[0] === 0x83;
}

/** Asks a member for its part of the signature that opens a capsule. */
export interface AcmeOpening {
  /** The seat of the requesting member. */
  readonly seat: number;
  readonly capsule: Uint8Array;
}

const readOpening = tuple<AcmeOpening>({ seat: uint(MAXIMUM_COMMITTEE), capsule: bytes(48) });

export function encodeAcmeOpening({ seat, capsule }: AcmeOpening): Uint8Array {
  return encodeCbor([seat, capsule]);
}

/** Decodes a CBOR-encoded `AcmeOpening`. @throws Refusal `malformed` */
export function decodeAcmeOpening(encoded: Uint8Array): AcmeOpening {
  return readOpening(decodeCbor(encoded, "opening", LIMITS), "opening");
}

/**
 * The message that the committee signs to open a capsule. Its tag and length set it apart from all statements and
 * certificates.
 */
export function capsuleIdentity(capsule: Uint8Array): Uint8Array {
  return tagged(TAG.acmeCapsule, capsule);
}

/**
 * Draws a MAC key of 32 bytes, and the capsule from which the committee can compute it.
 * @param groupKey BLS, 48 bytes
 */
export function encapsulate(groupKey: Uint8Array, random: Randomness): { secret: Uint8Array; capsule: Uint8Array } {
  const scalar = randomScalar(g1, random);
  const capsule = bls12_381.G1.Point.BASE.multiply(scalar).toBytes();
  const identity = hashToG2(capsuleIdentity(capsule));
  return { secret: secretOf(capsule, decodePublicKey(groupKey).multiply(scalar), identity), capsule };
}

/**
 * Recovers the MAC key from a capsule.
 * @param signature of the committee over `capsuleIdentity`.
 * @throws CryptoError
 */
export function decapsulate(capsule: Uint8Array, signature: Uint8Array): Uint8Array {
  return secretOf(capsule, decodePublicKey(capsule), decodeG2(signature));
}

function secretOf(capsule: Uint8Array, first: G1Point, second: G2Point): Uint8Array {
  const shared = bls12_381.fields.Fp12.toBytes(bls12_381.pairing(first, second));
  return sha256(tagged(TAG.acmeSecret, concatBytes(capsule, shared)));
}

/** Messages that the key of a secret signs: its capsule, and the canonical JSON of each account's key. */
type Bound = { readonly capsule: Uint8Array } | { readonly key: string };

/** The Ed25519 public key of a secret, 32 bytes. */
export function publicKeyOf(secret: Uint8Array): Uint8Array {
  return ed25519.getPublicKey(seedOf(secret));
}

/** Signs with the Ed25519 key derived from a secret. The signature is deterministic, so the account URL is stable. */
export function bind(secret: Uint8Array, bound: Bound): Uint8Array {
  return ed25519.sign(messageOf(bound), seedOf(secret));
}

export function isBound(publicKey: Uint8Array, bound: Bound, signature: Uint8Array, by: DeviceSignatures): boolean {
  return by.verifyEd25519(publicKey, messageOf(bound), signature);
}

function seedOf(secret: Uint8Array): Uint8Array {
  return sha256(tagged(TAG.acmeBindingKey, secret));
}

function messageOf(bound: Bound): Uint8Array {
  return "key" in bound ? tagged(TAG.acmeAccount, utf8ToBytes(bound.key)) : capsuleIdentity(bound.capsule);
}

export function tagged(tag: string, content: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(tag), content);
}
