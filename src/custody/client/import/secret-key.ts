/**
 * Converts imported private keys to the scalars that are split into shares. An Ed25519 seed (RFC 8032) or X25519 key
 * (RFC 7748) yields a clamped scalar of edwards25519. That scalar is reduced modulo the order of the group, which
 * changes no product with a point of the prime-order subgroup, and custodians accept no other points. ECDSA keys are
 * scalars of their own curves.
 */
import { ed25519, x25519 } from "@noble/curves/ed25519.js";

import { bytesToNumberLE, equalBytes } from "../../../base/crypto/bytes.js";
import { CURVES } from "../../../base/crypto/ecdsa/curve.js";
import type { CurveName } from "../../../base/crypto/ecdsa/types.js";
import { commit, ed, encodeScalar } from "../../../base/crypto/group.js";
import { montgomeryCoordinate } from "../../core/threshold-x25519.js";
import { publicEcdsaEngine } from "../../../base/runtime/ecdsa-engine.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { unreadableKey } from "./key-file-errors.js";

export interface SecretKey {
  readonly kind: "ed25519" | "x25519" | CurveName;
  /** 32 bytes, big-endian. The caller that read the key must zero it. */
  readonly scalar: Uint8Array;
  /** An edwards25519 point (32 bytes), or an uncompressed point for an ECDSA key (65 bytes). */
  readonly publicKey: Uint8Array;
  /** Whether the key's file contains other secrets, which are not imported. */
  readonly hasOtherSecrets?: boolean;
}

/**
 * Derives the scalar and public key from an Ed25519 seed.
 * @param seed 32 bytes
 */
export function ed25519Secret(seed: Uint8Array): SecretKey {
  const { head, prefix, scalar, pointBytes } = ed25519.utils.getExtendedPublicKey(seed);
  for (const secret of [head, prefix]) secret.fill(0);
  return { kind: "ed25519", scalar: encodeScalar(scalar), publicKey: pointBytes };
}

/**
 * Selects the use of an imported key. An Ed25519 key can also be imported as `x25519`, because age and ssh-to-age
 * decrypt with its scalar, but each custody key has only one use.
 * @throws SwarmkeepError `import-kind`
 */
export function secretAs(secret: SecretKey, kind: SecretKey["kind"] = secret.kind): SecretKey {
  if (kind === secret.kind || (kind === "x25519" && secret.kind === "ed25519")) return { ...secret, kind };
  const what =
    secret.kind === "x25519" ? "an X25519 key, which cannot sign" : `a key of the kind ${secret.kind}, not ${kind}`;
  throw new SwarmkeepError(`the file has ${what}`, {
    kind: "usage",
    code: "import-kind",
    advice: "Leave out --kind.",
  });
}

/**
 * Derives the clamped scalar and its edwards25519 public key from an X25519 private key.
 * @param secret 32 bytes
 */
export function x25519Secret(secret: Uint8Array): SecretKey {
  // Copy with `from`: `slice` of a Buffer would share its bytes, and clamping would then modify the caller's key.
  const clamped = Uint8Array.from(secret);
  clamped[0] = (clamped[0] as number) & 0b1111_1000;
  clamped[31] = ((clamped[31] as number) & 0b0111_1111) | 0b0100_0000;
  const scalar = bytesToNumberLE(clamped) % ed.order;
  clamped.fill(0);
  const publicKey = ed.encode(commit(ed, scalar));
  if (!equalBytes(montgomeryCoordinate(publicKey), x25519.getPublicKey(secret))) {
    throw new Error("the public key computed for an X25519 key is wrong");
  }
  return { kind: "x25519", scalar: encodeScalar(scalar), publicKey };
}

/**
 * Validates an ECDSA private key, and derives its public key.
 * @param secret 32 bytes, big-endian.
 * @throws SwarmkeepError `key-unreadable`
 */
export function ecdsaSecret(kind: CurveName, secret: Uint8Array): SecretKey {
  if (!CURVES[kind].ecdsa.utils.isValidSecretKey(secret)) throw unreadableKey(`it is not a scalar of ${kind}`);
  return { kind, scalar: Uint8Array.from(secret), publicKey: publicEcdsaEngine.multiplyBase(kind, secret) };
}
