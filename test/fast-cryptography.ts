/**
 * Saves the time that parties in one process would spend on repeating each other's cryptography, or on arithmetic in
 * JavaScript. Each replacement returns what the original would. test/setup.ts applies them to most suites.
 */
import { ScalarMultiplier } from "@noble/curves/abstract/curve.js";
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { type BytesLike, Signature, type SignatureLike, SigningKey, hexlify, keccak256 } from "ethers";

import { BoundedMap } from "../src/base/collections/bounded-map.js";
import { type Group, type GroupPoint, ed, g1 } from "../src/base/crypto/group.js";
import { g2, packG1, unpackG1 } from "../src/base/crypto/points.js";
import { blstBls } from "../src/base/runtime/blst.js";
import { nativeSignatures } from "../src/base/runtime/device-signatures.js";
import { loadWasmKeccak } from "../src/base/runtime/wasm-keccak.js";
import { CACHED_RESULTS, Replacements, cached, keyOfBytes, keyOfValues } from "./savings.js";

type Projective = Readonly<Record<"X" | "Y" | "Z", bigint>>;

const keyOfPoint = ({ X, Y, Z }: Projective): string => [X, Y, Z].map((one) => one.toString(16)).join();
const { replace, restore } = new Replacements();
const keccak = (await loadWasmKeccak()) ?? keccak256._;

/**
 * The product multiplies by secrets in JavaScript, for constant time. blst is five times as fast, and thirty times for a
 * point that this process has derived from the generator.
 */
function multiplyNatively(): void {
  const { prototype } = ScalarMultiplier;
  const [{ mulSecret }, { multiplyBase, multiplyPublic }] = [prototype, g1];
  const logarithms = new BoundedMap<string, bigint>(CACHED_RESULTS).set(keyOfPoint(g1.base), 1n);
  replace(g1, "multiplyBase", (secret) => {
    const point = multiplyBase(secret);
    logarithms.set(keyOfPoint(point), secret);
    return point;
  });
  const productOf = (point: unknown, scalar: bigint) => {
    try {
      if (point instanceof bls12_381.G2.Point) return g2.weightedSum([g2.decode(g2.encode(point))], [scalar]);
      if (!(point instanceof bls12_381.G1.Point)) return undefined;
      const logarithm = logarithms.get(keyOfPoint(point));
      if (logarithm !== undefined) return multiplyBase((logarithm * scalar) % g1.order);
      return multiplyPublic(unpackG1(packG1(point)), scalar);
    } catch {
      // Decoding has refused a point outside the subgroup, which is left to the library.
      return undefined;
    }
  };
  replace(prototype, "mulSecret", function (this: typeof prototype, point, scalar, ...rest) {
    const product = productOf(point, scalar);
    return product === undefined ? mulSecret.call(this, point, scalar, ...rest) : { p: product, f: product };
  });
}

/** All parties decode the same points, check the same proofs, and derive the same keys. */
function computeOnce<P extends GroupPoint<P> & Projective>(group: Group<P>): void {
  const keyOfSum = (points: readonly P[], weights: readonly bigint[]): string =>
    `${points.map(keyOfPoint)} ${weights.map((weight) => weight.toString(16))}`;
  const keyOfProduct = (point: P, scalar: bigint): string => keyOfSum([point], [scalar]);
  // As a callback of `map`, it gets further arguments.
  replace(
    group,
    "decode",
    cached(group.decode, (bytes) => keyOfBytes(bytes)),
  );
  replace(group, "multiplyBase", cached(group.multiplyBase, String));
  replace(group, "multiplyPublic", cached(group.multiplyPublic, keyOfProduct));
  replace(group, "weightedSum", cached(group.weightedSum, keyOfSum));
}

/** All parties verify the same signatures. */
function verifyOnce(): void {
  replace(blstBls, "verify", cached(blstBls.verify, keyOfBytes));
  for (const name of ["verifyEd25519", "verifyP256"] as const)
    replace(nativeSignatures, name, cached(nativeSignatures[name], keyOfBytes));
  replace(SigningKey, "recoverPublicKey", cached(SigningKey.recoverPublicKey, keyOfValues));
}

/** Most recovered signers are wallets of this process. */
function rememberSigners(): void {
  const signers = new BoundedMap<string, string>(CACHED_RESULTS);
  const [{ sign }, { recoverPublicKey }] = [SigningKey.prototype, SigningKey];
  const publicKeys = new WeakMap<SigningKey, string>();
  const keyOf = (digest: BytesLike, signature: SignatureLike) => hexlify(digest) + Signature.from(signature).serialized;
  replace(SigningKey.prototype, "sign", function (this: SigningKey, digest) {
    const signature = sign.call(this, digest);
    const publicKey = publicKeys.get(this) ?? this.publicKey;
    publicKeys.set(this, publicKey);
    signers.set(keyOf(digest, signature), publicKey);
    return signature;
  });
  replace(
    SigningKey,
    "recoverPublicKey",
    (digest, signature) => signers.get(keyOf(digest, signature)) ?? recoverPublicKey(digest, signature),
  );
}

export function startFastCryptography(): void {
  multiplyNatively();
  computeOnce(g1);
  computeOnce(ed);
  verifyOnce();
  rememberSigners();
  keccak256.register(keccak);
}

export function endFastCryptography(): void {
  keccak256.register(keccak256._);
  restore();
}
