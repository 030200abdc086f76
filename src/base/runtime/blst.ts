/**
 * Native implementation of `Bls` for Node, with the fixed domain separation tag DST.signature. Importing this module
 * also enables native decoding, commitments and public multiples of points, and libsodium if that is installed.
 */
import { createRequire } from "node:module";

import type * as Library from "@chainsafe/blst";

import { equalBytes } from "../crypto/bytes.js";
import { answer, expectSecret, expectSome, infiniteSum, type Bls } from "../crypto/bls.js";
import { CryptoError } from "../crypto/errors.js";
import { type NativeG1, useNativeG1 } from "../crypto/g1-decoding.js";
import { type NativeG2, useNativeG2 } from "../crypto/points.js";
import "./sodium.js";

/** Loaded with `require`, so that the bundles leave out the package, which finds its binary at run time. */
const blst = createRequire(import.meta.url)("@chainsafe/blst") as typeof Library;

/** The compressed encoding of the G2 point at infinity. */
const INFINITY = new Uint8Array(96).fill(0xc0, 0, 1);

/** Runs the library, and converts its errors on invalid input. */
function translated<T>(run: () => T): T {
  try {
    return run();
  } catch (cause) {
    throw new CryptoError("point", `not a point of the subgroup: ${(cause as Error).message}`, [], cause);
  }
}

function publicKey(bytes: Uint8Array): Library.PublicKey {
  // Reject the uncompressed encoding, which the library would accept. Decoding then checks the subgroup and rejects
  // infinity.
  if (bytes.length !== blst.PUBLIC_KEY_LENGTH_COMPRESSED) {
    throw new CryptoError(
      "length",
      `a public key must have ${blst.PUBLIC_KEY_LENGTH_COMPRESSED} bytes, not ${bytes.length}`,
    );
  }
  return translated(() => blst.PublicKey.fromBytes(bytes, true));
}

function signature(bytes: Uint8Array): Library.Signature {
  if (bytes.length !== blst.SIGNATURE_LENGTH_COMPRESSED) {
    throw new CryptoError(
      "length",
      `a signature must have ${blst.SIGNATURE_LENGTH_COMPRESSED} bytes, not ${bytes.length}`,
    );
  }
  return translated(() => blst.Signature.fromBytes(bytes, true, false));
}

function secretKey(secret: Uint8Array): Library.SecretKey {
  expectSecret(secret);
  return translated(() => blst.SecretKey.fromBytes(secret));
}

/**
 * The sum of weights[i] * points[i] for public weights; undefined if all are zero. The library adds points but does not
 * multiply them. Double-and-add with two bits of all weights per call takes a fraction of the time that JavaScript needs.
 */
function sumOfMultiples<P>(add: (terms: P[]) => P, points: readonly P[], weights: readonly bigint[]): P | undefined {
  let sum: P | undefined;
  const bits = Math.max(...weights.map((weight) => weight.toString(2).length));
  for (let shift = 2 * Math.ceil(bits / 2) - 2; shift >= 0; shift -= 2) {
    const terms: P[] = sum === undefined ? [] : [sum, sum, sum, sum];
    for (const [i, point] of points.entries()) {
      const digit = Number(((weights[i] ?? 0n) >> BigInt(shift)) & 3n);
      for (let j = 0; j < digit; j++) terms.push(point);
    }
    if (terms.length > 0) sum = add(terms);
  }
  return sum;
}

export const blstG1: NativeG1 = {
  decode: (encoded) => blst.PublicKey.fromBytes(encoded, true).toBytes(false),
  multiplyBase: (secret) => blst.SecretKey.fromBytes(secret).toPublicKey().toBytes(false),
  multiplyPublic(coordinates, scalar) {
    const product = sumOfMultiples(blst.aggregatePublicKeys, [blst.PublicKey.fromBytes(coordinates)], [scalar]);
    return (product as Library.PublicKey).toBytes(false);
  },
};

export const blstG2: NativeG2 = {
  convert: (encoded, compress) => blst.Signature.fromBytes(encoded, true, true).toBytes(compress),
  weightedSum(points, weights) {
    const decoded = points.map((point) => blst.Signature.fromBytes(point));
    const sum = sumOfMultiples(blst.aggregateSignatures, decoded, weights);
    return sum === undefined || equalBytes(sum.toBytes(), INFINITY) ? undefined : sum.toBytes(false);
  },
};

useNativeG1(blstG1);
useNativeG2(blstG2);

export const blstBls: Bls = {
  publicKey: (secret) => secretKey(secret).toPublicKey().toBytes(),

  sign: (secret, message) => secretKey(secret).sign(message).toBytes(),

  verify: (key, message, sig) => answer(() => blst.verify(message, publicKey(key), signature(sig))),

  aggregate(signatures) {
    expectSome(signatures);
    return blst.aggregateSignatures(signatures.map(signature)).toBytes();
  },

  weightedSum(signatures, weights) {
    expectSome(signatures);
    const bytes = sumOfMultiples(blst.aggregateSignatures, signatures.map(signature), weights)?.toBytes() ?? INFINITY;
    if (equalBytes(bytes, INFINITY)) throw infiniteSum();
    return bytes;
  },

  fastAggregateVerify: (keys, message, sig) =>
    keys.length > 0 && answer(() => blst.fastAggregateVerify(message, keys.map(publicKey), signature(sig))),

  aggregateVerify: (keys, messages, sig) =>
    keys.length > 0 &&
    keys.length === messages.length &&
    answer(() => blst.aggregateVerify([...messages], keys.map(publicKey), signature(sig))),

  verifyBatch: (sets) =>
    sets.length > 0 &&
    answer(() =>
      blst.verifyMultipleAggregateSignatures(
        sets.map((set) => ({ msg: set.message, pk: publicKey(set.publicKey), sig: signature(set.signature) })),
      ),
    ),
};
