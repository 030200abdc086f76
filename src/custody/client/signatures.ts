/** Signatures by custody keys of all kinds that sign, and their public keys. */
import { type KeyObject, createPublicKey } from "node:crypto";

import { equalBytes } from "../../base/crypto/bytes.js";
import { CURVES } from "../../base/crypto/ecdsa/curve.js";
import { x25519PublicKey } from "../core/age-format.js";
import type { EcdsaInput } from "../core/ecdsa-requests.js";
import type { EcdsaSignature } from "../core/ecdsa-signing.js";
import { curveOf, expectKind, isEcdsa } from "../core/plan.js";
import { type KeyRecord, ecdsaPublicKey } from "../core/record.js";
import { sshP256Key, sshPublicKey } from "../core/ssh-format.js";
import { blstBls } from "../../base/runtime/blst.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { publicEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";

/** The methods of `CustodianClient` that sign. */
type Signing = Record<
  "sign" | "signBls",
  (record: KeyRecord, message: Uint8Array, signal?: AbortSignal) => Promise<Uint8Array>
> & { signEcdsa(record: KeyRecord, input: EcdsaInput, signal?: AbortSignal): Promise<EcdsaSignature> };

/**
 * Signs a message. Returns 64 bytes for Ed25519 (RFC 8032), 96 bytes for BLS, and r | s over SHA-256 for ECDSA.
 * @throws SwarmkeepError from `signWithShares`
 */
export async function signMessage(
  custodians: Signing,
  record: KeyRecord,
  message: Uint8Array,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const { kind } = record.plan;
  if (isEcdsa(kind)) return (await custodians.signEcdsa(record, { message }, signal)).signature;
  return kind === "bls" ? custodians.signBls(record, message, signal) : custodians.sign(record, message, signal);
}

/** Whether the key signed the message. Needs no custodian. @throws SwarmkeepError `custody-kind` */
export function isSignature(record: KeyRecord, message: Uint8Array, signature: Uint8Array): boolean {
  const { plan, keys } = record;
  if (plan.kind === "bls") return blstBls.verify(keys.bls, message, signature);
  if (isEcdsa(plan.kind)) return publicEcdsaEngine.verify(plan.kind, ecdsaPublicKey(record), message, signature);
  expectKind(plan, "ed25519");
  return signature.length === 64 && nativeSignatures.verifyEd25519(keys.ed25519, message, signature);
}

/** Verifies an ECDSA signature on a digest, accepting both high and low s. @throws SwarmkeepError `custody-kind` */
export function isDigestSignature(record: KeyRecord, digest: Uint8Array, signature: Uint8Array): boolean {
  const { ecdsa } = CURVES[curveOf(record.plan)];
  const options = { prehash: false, lowS: false };
  return signature.length === 64 && ecdsa.verify(signature, digest, ecdsaPublicKey(record), options);
}

/** Whether a signature has the low s, and its recovery identifier leads to the key, as Ethereum requires. */
export function isRecoverable(record: KeyRecord, digest: Uint8Array, { signature, recovery }: EcdsaSignature): boolean {
  const { Signature } = CURVES[curveOf(record.plan)].ecdsa;
  try {
    const parsed = Signature.fromBytes(signature).addRecoveryBit(recovery);
    return !parsed.hasHighS() && equalBytes(parsed.recoverPublicKey(digest).toBytes(false), ecdsaPublicKey(record));
  } catch {
    return false;
  }
}

/** The public key of an Ed25519, X25519 or ECDSA key for Node's `crypto`. @throws SwarmkeepError `custody-kind` */
export function publicKeyObject(record: KeyRecord): KeyObject {
  const { kind } = record.plan;
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
  if (isEcdsa(kind)) {
    const point = ecdsaPublicKey(record);
    const [x, y] = [text(point.subarray(1, 33)), text(point.subarray(33))];
    return createPublicKey({ key: { kty: "EC", crv: kind === "p256" ? "P-256" : kind, x, y }, format: "jwk" });
  }
  if (kind !== "x25519") expectKind(record.plan, "ed25519");
  const [crv, key] = kind === "x25519" ? ["X25519", x25519PublicKey(record)] : ["Ed25519", record.keys.ed25519];
  return createPublicKey({ key: { kty: "OKP", crv, x: text(key) }, format: "jwk" });
}

/** Returns the public key in SSH wire format, or undefined if SSH does not support the key's kind. */
export function sshKeyOf(record: KeyRecord): Uint8Array | undefined {
  if (record.plan.kind === "p256") return sshP256Key(ecdsaPublicKey(record));
  return record.plan.kind === "ed25519" ? sshPublicKey(record.keys.ed25519) : undefined;
}
