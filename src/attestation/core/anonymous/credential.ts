/**
 * Anonymous credentials (experimental; docs/protocol/anonymous-credentials.md): signatures of Pointcheval
 * and Sanders (CT-RSA 2016) with keys in G1, on a public claim and the holder's secret w.
 *
 *     key         X = x g1,  Y = y g1,  Z = z g1;  holders also know Z2 = z g2
 *     credential  (h, s) with s = (x + claim y + w z) h
 *     proof       A = r h,  B = w A + b g2,  C = -(r s + b Z2)  for fresh r and b, and a Schnorr proof of (w, b) in B
 *     valid if    A is not infinity, the Schnorr proof holds, and e(X + claim Y, A) e(Z, B) e(g1, C) = 1
 *
 * A and B are uniform and determine C, so that a proof is independent of its credential, also for the issuers.
 * `contracts/libraries/CredentialProof.sol` verifies the same proofs.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { TAG } from "../../../base/statements/tags.js";
import { answer, decodePublicKey } from "../../../base/crypto/bls.js";
import {
  type Randomness,
  bytesToNumberBE,
  chunks,
  concatBytes,
  expectLength,
  toBytes,
} from "../../../base/crypto/bytes.js";
import {
  type G1Point,
  type G2Point,
  decodeScalar,
  encodeScalar,
  g1,
  modulo,
  randomScalar,
} from "../../../base/crypto/group.js";
import { g1ToEip2537, g2, g2ForLedger, g2ToEip2537 } from "../../../base/crypto/points.js";

export const G2_BASE: G2Point = bls12_381.G2.Point.BASE;
/** X | Y | Z, compressed. */
export const CREDENTIAL_KEY_LENGTH = 3 * 48;
/** A | B | C, compressed, the challenge and two responses. */
export const CREDENTIAL_PROOF_LENGTH = 3 * 96 + 3 * 32;
/** h | s | Z2, compressed, and w. */
export const CREDENTIAL_LENGTH = 3 * 96 + 32;

export type Triple<T> = readonly [T, T, T];

/** The public points X, Y and Z of the committee's credential key, or of one member's key shares. */
export type CredentialKey = Triple<G1Point>;

export interface Credential {
  readonly h: G2Point;
  readonly s: G2Point;
  readonly z2: G2Point;
  readonly secret: bigint;
}

/** The statement of a proof. */
export interface ProofSubject {
  readonly key: CredentialKey;
  readonly claim: bigint;
  /** Hash of verifier, session key and challenge, 32 bytes. */
  readonly context: Uint8Array;
}

export function mapTriple<T, U>([a, b, c]: Triple<T>, convert: (item: T, position: number) => U): Triple<U> {
  return [convert(a, 0), convert(b, 1), convert(c, 2)];
}

/** Splits bytes into three parts of equal length. */
export function thirds(bytes: Uint8Array): Triple<Uint8Array> {
  return chunks(bytes, bytes.length / 3) as unknown as Triple<Uint8Array>;
}

/** @throws CryptoError `length` or `point` */
export function decodeCredentialKey(bytes: Uint8Array): CredentialKey {
  expectLength(bytes, CREDENTIAL_KEY_LENGTH, "a key for credentials");
  return mapTriple(thirds(bytes), decodePublicKey);
}

/**
 * Decodes the key of one member's shares. Its points may be infinity, since the last dealer can make its shares zero.
 * @throws CryptoError `length` or `point`
 */
export function decodeMemberKey(bytes: Uint8Array): CredentialKey {
  expectLength(bytes, CREDENTIAL_KEY_LENGTH, "a member's key for credentials");
  return mapTriple(thirds(bytes), g1.decode);
}

/** keccak256 of the key in the ledger's encoding. */
export function credentialKeyHash(key: CredentialKey): Uint8Array {
  return keccak_256(concatBytes(...key.map(g1ToEip2537)));
}

export function hashToScalar(tag: string, ...parts: readonly Uint8Array[]): bigint {
  return bytesToNumberBE(keccak_256(concatBytes(utf8ToBytes(tag), ...parts))) % g1.order;
}

/**
 * Returns the claim, the public attribute of a credential: a hash of the policy and the period's number.
 * @param policy SHA-256 of the appraisal policy
 */
export function claimOf(policy: Uint8Array, period: number): bigint {
  expectLength(policy, 32, "the digest of a policy");
  return hashToScalar(TAG.credentialClaim, policy, toBytes(period, 8));
}

/** Whether the product of the pairings is one. */
export function isPairingOne(pairs: readonly (readonly [G1Point, G2Point])[]): boolean {
  // Skip pairs that contain the point at infinity: their pairing is 1, and the library rejects them.
  const finite = pairs.filter(([p, q]) => !p.is0() && !q.is0()).map(([p, q]) => ({ g1: p, g2: q }));
  const { Fp12 } = bls12_381.fields;
  return Fp12.eql(bls12_381.pairingBatch(finite), Fp12.ONE);
}

/** X + claim Y. */
export function claimKey([x, y]: CredentialKey, claim: bigint): G1Point {
  return x.add(g1.multiplyPublic(y, claim));
}

/** Encodes a credential. The result contains the secret, so the caller must erase it. */
export function encodeCredential({ h, s, z2, secret }: Credential): Uint8Array {
  return concatBytes(...[h, s, z2].map(g2.encode), encodeScalar(secret));
}

/** @throws CryptoError `length`, `point` or `scalar` */
export function decodeCredential(bytes: Uint8Array): Credential {
  expectLength(bytes, CREDENTIAL_LENGTH, "a credential");
  const [h, s, z2] = mapTriple(thirds(bytes.subarray(0, -32)), g2.decode);
  return { h, s, z2, secret: decodeScalar(g1, bytes.subarray(-32)) };
}

/** The Fiat-Shamir challenge. @param points A, B, C, and the announcement of the Schnorr proof */
export function proofChallenge({ key, claim, context }: ProofSubject, points: readonly G2Point[]): bigint {
  expectLength(context, 32, "the context of a proof");
  const subject = [credentialKeyHash(key), encodeScalar(claim), context];
  return hashToScalar(TAG.credentialProof, ...subject, ...points.map(g2ToEip2537));
}

export function proveCredential(credential: Credential, subject: ProofSubject, random: Randomness): Uint8Array {
  const { h, s, z2, secret } = credential;
  const draw = (): bigint => randomScalar(g1, random);
  const [r, mask, k, l] = [draw(), draw(), draw(), draw()];
  const a = h.multiply(r);
  const points = [a, a.multiply(secret).add(G2_BASE.multiply(mask)), s.multiply(r).add(z2.multiply(mask)).negate()];
  const challenge = proofChallenge(subject, [...points, a.multiply(k).add(G2_BASE.multiply(l))]);
  const responses = [k - challenge * secret, l - challenge * mask].map((value) => modulo(value, g1.order));
  return concatBytes(...points.map(g2.encode), ...[challenge, ...responses].map(encodeScalar));
}

/** Returns false for a proof that cannot be decoded too. */
export function verifyCredentialProof(proof: Uint8Array, subject: ProofSubject): boolean {
  return answer(() => {
    expectLength(proof, CREDENTIAL_PROOF_LENGTH, "a proof of a credential");
    const [challenge, ofSecret, ofMask] = mapTriple(thirds(proof.subarray(-96)), (word) => decodeScalar(g1, word));
    const [a, b, c] = mapTriple(thirds(proof.subarray(0, -96)), g2.decode);
    // With A at infinity the equation does not depend on X, and anyone could satisfy it.
    if (a.is0()) return false;
    const announced = g2.weightedSum([a, G2_BASE, b], [ofSecret, ofMask, challenge]);
    if (proofChallenge(subject, [a, b, c, announced]) !== challenge) return false;
    return isPairingOne([
      [claimKey(subject.key, subject.claim), a],
      [subject.key[2], b],
      [g1.base, c],
    ]);
  });
}

/** Converts a proof to the ledger's encoding, 864 bytes. @throws CryptoError `point` */
export function proofForLedger(proof: Uint8Array): Uint8Array {
  return concatBytes(...thirds(proof.subarray(0, -96)).map(g2ForLedger), proof.subarray(-96));
}
