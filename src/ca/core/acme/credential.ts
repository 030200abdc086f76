/**
 * Key identifiers and secrets of external account bindings (docs/protocol.md, section 23.1). A validator has to know the secret to verify
 * a binding, but stores nothing, and clients log their key identifier and their account's URL. So the secret is encapsulated to the group
 * key, as in Boneh and Franklin's identity-based encryption: the swarm's signature over an identity is the key that decrypts for it.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { decodePublicKey, hashToG2 } from "../../../base/crypto/bls.js";
import type { Randomness } from "../../../base/crypto/bytes.js";
import { type G1Point, type G2Point, g1, randomScalar } from "../../../base/crypto/group.js";
import { decodeG2 } from "../../../base/crypto/points.js";
import { MAXIMUM_COMMITTEE } from "../../../base/statements/quorum.js";
import { TAG } from "../../../base/statements/tags.js";

/**
 * The class in a credential's entry, which the registrar signs. The MAC key of a `derived` one, as Swarmkeep 0.2.0 made them, follows from
 * the credential. The code hash of a `bound` one is the public key of its secret.
 */
export const CREDENTIAL_FORM = { derived: 0, bound: 1 } as const;

/** The key identifier of a `bound` credential. */
export interface AcmeKeyId {
  readonly credential: Uint8Array;
  /** A point of G1, 48 bytes. Accounts do not contain it: without it, not even the swarm can compute the secret. */
  readonly capsule: Uint8Array;
  /** By the secret's key over the capsule, so that the credential in an account's URL cannot be used to keep members busy. */
  readonly signature: Uint8Array;
}

const LIMITS = { maximumLength: 1_024, maximumDepth: 1 };
const readKeyId = tuple<AcmeKeyId>({ credential: bytes(1, 512), capsule: bytes(48), signature: bytes(64) });

export function encodeAcmeKeyId({ credential, capsule, signature }: AcmeKeyId): Uint8Array {
  return encodeCbor([credential, capsule, signature]);
}

/** @throws Refusal `malformed` */
export function decodeAcmeKeyId(encoded: Uint8Array): AcmeKeyId {
  return readKeyId(decodeCbor(encoded, "keyId", LIMITS), "keyId");
}

/** Whether a key identifier is an `AcmeKeyId`, an array of three. That of a `derived` credential is the credential, an array of four. */
export function isAcmeKeyId(encoded: Uint8Array): boolean {
  return encoded[0] === 0x83;
}

/** Asks a member for its part of the signature that opens a capsule. */
export interface AcmeOpening {
  /** Of the member that asks. */
  readonly seat: number;
  readonly capsule: Uint8Array;
}

const readOpening = tuple<AcmeOpening>({ seat: uint(MAXIMUM_COMMITTEE), capsule: bytes(48) });

export function encodeAcmeOpening({ seat, capsule }: AcmeOpening): Uint8Array {
  return encodeCbor([seat, capsule]);
}

/** @throws Refusal `malformed` */
export function decodeAcmeOpening(encoded: Uint8Array): AcmeOpening {
  return readOpening(decodeCbor(encoded, "opening", LIMITS), "opening");
}

/** The message that the swarm signs to open a capsule. Its tag and length set it apart from all statements and certificates. */
export function capsuleIdentity(capsule: Uint8Array): Uint8Array {
  return tagged(TAG.acmeCapsule, capsule);
}

/** Draws a MAC key of 32 bytes, and the capsule from which the swarm can compute it. @param groupKey BLS, 48 bytes */
export function encapsulate(groupKey: Uint8Array, random: Randomness): { secret: Uint8Array; capsule: Uint8Array } {
  const scalar = randomScalar(g1, random);
  const capsule = bls12_381.G1.Point.BASE.multiply(scalar).toBytes();
  const identity = hashToG2(capsuleIdentity(capsule));
  return { secret: secretOf(capsule, decodePublicKey(groupKey).multiply(scalar), identity), capsule };
}

/** @param signature of the swarm over `capsuleIdentity`. @throws CryptoError */
export function decapsulate(capsule: Uint8Array, signature: Uint8Array): Uint8Array {
  return secretOf(capsule, decodePublicKey(capsule), decodeG2(signature));
}

function secretOf(capsule: Uint8Array, first: G1Point, second: G2Point): Uint8Array {
  const shared = bls12_381.fields.Fp12.toBytes(bls12_381.pairing(first, second));
  return sha256(tagged(TAG.acmeSecret, concatBytes(capsule, shared)));
}

/** The MAC key of a `derived` credential. */
export function derivedSecret(credential: Uint8Array): Uint8Array {
  return sha256(tagged(TAG.acmeCredential, credential));
}

/** Messages that the key of a secret signs: its capsule, and the canonical JSON of each account's key. */
type Bound = { readonly capsule: Uint8Array } | { readonly key: string };

/** The Ed25519 public key of a secret, 32 bytes. */
export function publicKeyOf(secret: Uint8Array): Uint8Array {
  return ed25519.getPublicKey(seedOf(secret));
}

/** Signs with the key of a secret, 64 bytes. The result is the same each time, and so is the URL of an account. */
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

function tagged(tag: string, content: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(tag), content);
}
