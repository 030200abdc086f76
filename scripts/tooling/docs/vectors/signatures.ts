/**
 * Vectors of single signatures. Those of Ed25519 are the kinds of signature on which implementations differ: see RFC
 * 8032, section 5.1.7; ZIP 215; and "Taming the many EdDSAs" by Chalkias, Garillot and Nikolaenko.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { ED25519_TORSION_SUBGROUP, ed25519 } from "@noble/curves/ed25519.js";
import { p256 } from "@noble/curves/nist.js";
import { bytesToNumberBE, bytesToNumberLE, numberToBytesBE, numberToBytesLE } from "@noble/curves/utils.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { type Fields, type Section, expecting, needing } from "./format.js";
import { type Signer, blsSecret, blsSigner, ed25519Signer, p256Signer, seed } from "./keys.js";

const MESSAGE = utf8ToBytes("message");
const { Point } = ed25519;
type EdPoint = InstanceType<typeof Point>;
const [P, L] = [Point.Fp.ORDER, Point.Fn.ORDER];
const littleEndian = (value: bigint): Uint8Array => numberToBytesLE(value, 32);
const SIGN_BIT = 1n << 255n;

/** A point of order 8. */
const TORSION = ED25519_TORSION_SUBGROUP.map((encoded) => Point.fromHex(encoded, true)).find(
  (point) => !point.double().double().is0(),
) as EdPoint;

/** The point scalar * B + torsion * TORSION, in its canonical encoding or another one. */
interface Crafted {
  readonly scalar: bigint;
  readonly bytes: Uint8Array;
}

function point(scalar: bigint, torsion: bigint): Crafted {
  return { scalar, bytes: Point.BASE.multiplyUnsafe(scalar).add(TORSION.multiplyUnsafe(torsion)).toBytes() };
}

/** Bytes that have no known multiple of B in them. */
const written = (value: bigint): Crafted => ({ scalar: 0n, bytes: littleEndian(value) });

const [secret, nonce] = [bytesToNumberLE(seed("scalar")) % L, bytesToNumberLE(seed("nonce")) % L];
const [KEY, MIXED_KEY] = [point(secret, 0n), point(secret, 1n)];
const [NONCE, MIXED_NONCE, IDENTITY] = [point(nonce, 0n), point(nonce, 1n), point(0n, 0n)];

const hashOf = (r: Crafted, key: Crafted, message: Uint8Array): bigint =>
  bytesToNumberLE(sha512(concatBytes(r.bytes, key.bytes, message)));

/** Signs so that the equation holds after multiplication by the cofactor, whatever the components of small order. */
function signWith(key: Crafted, r: Crafted, hash: bigint): Uint8Array {
  return concatBytes(r.bytes, littleEndian((r.scalar + hash * key.scalar) % L));
}

/**
 * Signs the first message whose hash `fits`. With the key's torsion a and the nonce's torsion r, the exact equation
 * holds if r + k * a is a multiple of 8, where k is the hash modulo L.
 */
function crafted(key: Crafted, r: Crafted, fits: (k: bigint, hash: bigint) => boolean = () => true): Fields {
  for (let counter = 0; ; counter++) {
    const message = utf8ToBytes(`message ${counter}`);
    const hash = hashOf(r, key, message);
    if (fits(hash % L, hash)) return { key: key.bytes, message, signature: signWith(key, r, hash) };
  }
}

const modulo8 = (rest: bigint) => (k: bigint) => k % 8n === rest;

/** A device whose signatures have the identity as R. They satisfy both equations. */
export const IDENTITY_SIGNER: Signer = {
  algorithm: COSE_ALG.eddsa,
  publicKey: KEY.bytes,
  sign: (message) => signWith(KEY, IDENTITY, hashOf(IDENTITY, KEY, message)),
};

/** The identity as a key, for which anyone can sign. */
export const SMALL_KEY_SIGNER: Signer = {
  algorithm: COSE_ALG.eddsa,
  publicKey: IDENTITY.bytes,
  sign: () => signWith(IDENTITY, NONCE, 0n),
};

function ed25519Cases(): Fields[] {
  const { publicKey: key, sign } = ed25519Signer("signature");
  const signature = sign(MESSAGE);
  const plusOrder = (times: bigint): Uint8Array =>
    concatBytes(signature.subarray(0, 32), littleEndian(bytesToNumberLE(signature.subarray(32)) + times * L));
  const refused = (name: string, fields: Fields) => expecting("bad-signature", `Ed25519: ${name}`, fields);
  const accepted = (name: string, fields: Fields) => expecting("accepted", `Ed25519: ${name}`, fields);
  const empty = new Uint8Array();
  const aliasOfIdentity = written(P + 1n);
  return [
    accepted("an ordinary signature", { key, signature }),
    accepted("the empty message", { key, message: empty, signature: sign(empty) }),
    refused("another message", { key, message: empty, signature }),
    refused("a signature of 63 bytes", { key, signature: signature.subarray(0, 63) }),
    refused("a signature of 65 bytes", { key, signature: Uint8Array.of(...signature, 0) }),
    refused("S + L", { key, signature: plusOrder(1n) }),
    refused("S + 8 L, which sets the highest bit", { key, signature: plusOrder(8n) }),

    ...(
      [
        [1, 0n],
        [2, 4n],
        [4, 2n],
        [8, 1n],
        [8, 3n],
      ] as const
    ).map(([order, torsion]) =>
      refused(
        `A of order ${order} (${torsion} T); both equations hold`,
        crafted(point(0n, torsion), NONCE, modulo8(0n)),
      ),
    ),
    refused("A and R of order 8, S = 0; both equations hold", crafted(point(0n, 1n), point(0n, 1n), modulo8(7n))),
    refused("A of order 8, R of mixed order; both equations hold", crafted(point(0n, 1n), MIXED_NONCE, modulo8(7n))),

    refused("R is the identity; both equations hold", crafted(KEY, IDENTITY)),
    refused("R of order 2, A of mixed order; both equations hold", crafted(MIXED_KEY, point(0n, 4n), modulo8(4n))),
    refused("R of order 4, A of mixed order; both equations hold", crafted(MIXED_KEY, point(0n, 2n), modulo8(6n))),
    refused("R of order 8, A of mixed order; both equations hold", crafted(MIXED_KEY, point(0n, 1n), modulo8(7n))),
    refused("R of order 8; only the cofactored equation holds", crafted(KEY, point(0n, 1n))),

    accepted("A of mixed order; both equations hold", crafted(MIXED_KEY, NONCE, modulo8(0n))),
    accepted("A and R of mixed order; both equations hold", crafted(MIXED_KEY, MIXED_NONCE, modulo8(7n))),
    refused("A of mixed order; only the cofactored equation holds", crafted(MIXED_KEY, NONCE, modulo8(1n))),
    refused("R of mixed order; only the cofactored equation holds", crafted(KEY, MIXED_NONCE)),
    refused("R with a component of order 2; only the cofactored equation holds", crafted(KEY, point(nonce, 4n))),
    refused("A and R of mixed order; only the cofactored equation holds", crafted(MIXED_KEY, MIXED_NONCE, modulo8(2n))),
    accepted(
      "A of mixed order; the exact equation holds only if k is reduced modulo L",
      crafted(MIXED_KEY, NONCE, (k, hash) => k % 8n === 0n && hash % 8n !== 0n),
    ),
    refused(
      "A of mixed order; the exact equation holds only if k is not reduced",
      crafted(MIXED_KEY, NONCE, (k, hash) => k % 8n !== 0n && hash % 8n === 0n),
    ),

    refused("A is the identity, written with y = p + 1", crafted(aliasOfIdentity, NONCE)),
    refused("A is the identity, written with a negative x = 0", crafted(written(1n + SIGN_BIT), NONCE)),
    refused("A of order 2, written with a negative x = 0", crafted(written(P - 1n + SIGN_BIT), NONCE, modulo8(0n))),
    refused("A of order 4, written with y = p", crafted(written(P), NONCE, modulo8(0n))),
    refused("A of large order, written with y = p + 3", crafted(written(P + 3n), NONCE)),
    refused("A is not on the curve", crafted(written(2n), NONCE)),
    refused("R is the identity, written with y = p + 1 and hashed as written", crafted(KEY, aliasOfIdentity)),
    refused("R is the identity, written with y = p + 1 and hashed in canonical form", {
      key: KEY.bytes,
      signature: signWith(KEY, aliasOfIdentity, hashOf(IDENTITY, KEY, MESSAGE)),
    }),
    refused("R is the identity, written with a negative x = 0", crafted(KEY, written(1n + SIGN_BIT))),
    refused("R is not on the curve", crafted(KEY, written(2n))),
  ].map((fields) => ({ ...fields, algorithm: COSE_ALG.eddsa }));
}

/** Replaces s of an ECDSA signature by N - s. */
export function withHighS(signature: Uint8Array): Uint8Array {
  const s = p256.Point.Fn.ORDER - bytesToNumberBE(signature.subarray(32));
  return concatBytes(signature.subarray(0, 32), numberToBytesBE(s, 32));
}

function p256Cases(): Fields[] {
  const { publicKey: key, sign } = p256Signer("signature");
  const signature = sign(MESSAGE);
  const [r, order] = [signature.subarray(0, 32), numberToBytesBE(p256.Point.Fn.ORDER, 32)];
  const otherY = Uint8Array.of((key[0] as number) ^ 1, ...key.subarray(1));
  return [
    expecting("accepted", "ES256: s in the lower half", { key, signature }),
    expecting("accepted", "ES256: s in the upper half", { key, signature: withHighS(signature) }),
    expecting("bad-signature", "ES256: another message", { key, message: new Uint8Array(), signature }),
    expecting("bad-signature", "ES256: r = s = 0", { key, signature: new Uint8Array(64) }),
    expecting("bad-signature", "ES256: s = N", { key, signature: concatBytes(r, order) }),
    expecting("bad-signature", "ES256: the key with the other y", { key: otherY, signature }),
    expecting("bad-signature", "ES256: a key that is not on the curve", {
      key: Uint8Array.of(2, ...numberToBytesBE(1n, 32)),
      signature,
    }),
  ].map((fields) => ({ ...fields, algorithm: COSE_ALG.es256 }));
}

function blsCases(): Fields[] {
  const { G1, fields, longSignatures } = bls12_381;
  const { publicKey: key, sign } = blsSigner("signature");
  const signature = sign(MESSAGE);
  const infinity = (length: number): Uint8Array => new Uint8Array(length).fill(0xc0, 0, 1);
  const withoutFlag = (bytes: Uint8Array): Uint8Array => bytes.with(0, (bytes[0] as number) & 0x7f);
  // (0, 2) has order 3. Adding it changes no pairing, so only the check of the subgroup refuses the key.
  const { x, y } = G1.Point.fromBytes(key)
    .add(G1.Point.fromAffine({ x: 0n, y: 2n }))
    .toAffine();
  const outsideKey = numberToBytesBE(x | ((2n * y > fields.Fp.ORDER ? 0b101n : 0b100n) << 381n), 48);
  // x = 2 is on the twist, and not in its subgroup.
  const outsideSignature = numberToBytesBE(2n | (1n << 767n), 96);
  const plusPrime = numberToBytesBE(bytesToNumberBE(signature) + fields.Fp.ORDER, 96);
  const possession = longSignatures.hash(MESSAGE, "BLS_POP_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_");
  const refused = (name: string, changes: Fields) =>
    expecting("bad-signature", `BLS: ${name}`, { key, signature, ...changes });
  return [
    expecting("accepted", "BLS: an ordinary signature", { key, signature }),
    refused("another message", { message: new Uint8Array() }),
    refused("the tag of proofs of possession", {
      signature: longSignatures.sign(possession, blsSecret("signature")).toBytes(),
    }),
    refused("key and signature are the point at infinity", { key: infinity(48), signature: infinity(96) }),
    refused("a key with a component of order 3; the equation holds", { key: outsideKey }),
    refused("a signature outside the subgroup", { signature: outsideSignature }),
    refused("a signature with p added to a coordinate", { signature: plusPrime }),
    refused("a key without the flag of compression", { key: withoutFlag(key) }),
    refused("a signature without the flag of compression", { signature: withoutFlag(signature) }),
  ].map((one) => ({ ...one, algorithm: COSE_ALG.bls }));
}

export const signatures: Section = {
  defaults: { message: MESSAGE },
  cases: [...ed25519Cases(), ...p256Cases(), ...needing("bls", blsCases())],
};
