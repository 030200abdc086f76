/**
 * Interfaces for signature verification. Implementations are injected: noble's are portable, native ones are many times
 * faster. All must agree on which signatures are valid.
 */
import { p256 } from "@noble/curves/nist.js";

import type { Bls } from "../crypto/bls.js";
import { verifyEd25519 } from "../crypto/ed25519-rules.js";
import { COSE_ALG, type GroupAlgorithm } from "../statements/cose.js";

/** Verifies committee signatures: `nobleBls` of src/base/crypto, or a native implementation with the same results. */
export type SwarmSignatures = Pick<Bls, "verify">;

/** Verifies signatures of devices and of the root. Returns false, and never throws, for invalid keys or signatures. */
export interface DeviceSignatures {
  /** By the rules of docs/protocol/verification.md. `publicKey` 32 bytes, `signature` 64. */
  verifyEd25519(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
  /** ECDSA with SHA-256 on P-256. `publicKey` 33 bytes (SEC 1 compressed), `signature` r | s with any valid s. */
  verifyP256(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
  /**
   * Verifies an RSA or ECDSA (r | s) signature on a third-party client's request. `publicKey` is a
   * SubjectPublicKeyInfo.
   */
  verifyOther?(publicKey: Uint8Array, scheme: SignatureScheme, message: Uint8Array, signature: Uint8Array): boolean;
}

export interface SignatureScheme {
  readonly hash: "sha256" | "sha384" | "sha512";
  /** The salt length in bytes. Setting it selects RSASSA-PSS. */
  readonly saltLength?: number;
}

const isValid = (check: () => boolean): boolean => {
  try {
    return check();
  } catch {
    return false;
  }
};

export const nobleSignatures: DeviceSignatures = {
  verifyEd25519: (publicKey, message, signature) => isValid(() => verifyEd25519(publicKey, message, signature)),
  verifyP256: (publicKey, message, signature) =>
    isValid(() => publicKey.length === 33 && p256.verify(signature, message, publicKey, { lowS: false })),
};

/** All signature checks of a verifier. */
export interface SignatureChecks {
  readonly bls: SwarmSignatures;
  readonly device: DeviceSignatures;
}

/** The two public keys of one generation. */
export interface GroupKeys {
  /** 48 bytes. */
  readonly bls: Uint8Array;
  /** 32 bytes. */
  readonly ed25519: Uint8Array;
}

/**
 * Whether `signature` is a valid committee signature over `message`.
 * @example
 * ```ts
 * verifyByGroup(-8, trust.keys, message, signByGroup(message), checks); // => true
 * ```
 */
export function verifyByGroup(
  algorithm: GroupAlgorithm,
  keys: GroupKeys,
  message: Uint8Array,
  signature: Uint8Array,
  checks: SignatureChecks,
): boolean {
  return algorithm === COSE_ALG.bls
    ? checks.bls.verify(keys.bls, message, signature)
    : checks.device.verifyEd25519(keys.ed25519, message, signature);
}
