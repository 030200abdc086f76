/** Native verification of Ed25519 and P-256 signatures (node:crypto), with the same results as noble's. */
import { ECDH, constants, createHash, createPublicKey, verify, type KeyObject } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../collections/bounded-map.js";
import { isUsableEd25519Point, isUsableEd25519Signature } from "../crypto/ed25519-rules.js";
import type { DeviceSignatures } from "../encoding/signatures.js";
import { p256KeyInfo } from "../encoding/public-key-info.js";

function orUndefined<T>(attempt: () => T): T | undefined {
  try {
    return attempt();
  } catch {
    return undefined;
  }
}

/** Importing a key takes longer than verifying a signature, and members sign with the same few keys. */
const p256Keys = new BoundedMap<string, KeyObject>(64);
const ed25519Keys = new BoundedMap<string, KeyObject | undefined>(64);

/** Returns undefined if the bytes are not a valid key. */
export function p256Key(key: Uint8Array): KeyObject | undefined {
  if (key.length !== 33) return undefined;
  const imported = (): KeyObject => {
    // Import the key as a JWK. With OpenSSL 3, importing and first using a DER key takes four times as long.
    const info = p256KeyInfo(key, (point) => ECDH.convertKey(point, "prime256v1") as Buffer);
    const coordinates = Buffer.from(info.subarray(-64));
    const [x, y] = [coordinates.toString("base64url", 0, 32), coordinates.toString("base64url", 32)];
    return createPublicKey({ key: { kty: "EC", crv: "P-256", x, y }, format: "jwk" });
  };
  return orUndefined(() => p256Keys.remember(bytesToHex(key), imported));
}

/**
 * Imports the key as a JWK (RFC 8037): twice as fast as DER, for which OpenSSL tries several decoders. Returns
 * undefined if the bytes are not a valid key.
 */
export function ed25519Key(key: Uint8Array): KeyObject | undefined {
  if (key.length !== 32) return undefined;
  const x = Buffer.from(key.buffer, key.byteOffset, key.length).toString("base64url");
  const imported = (): KeyObject => createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
  return orUndefined(() => ed25519Keys.remember(x, () => (isUsableEd25519Point(key) ? imported() : undefined)));
}

export const nativeSignatures: DeviceSignatures = {
  verifyEd25519(publicKey, message, signature) {
    const key = ed25519Key(publicKey);
    if (key === undefined || !isUsableEd25519Signature(signature)) return false;
    return orUndefined(() => verify(null, message, key, signature)) ?? false;
  },
  verifyP256(publicKey, message, signature) {
    const key = p256Key(publicKey);
    if (key === undefined) return false;
    return orUndefined(() => verify("sha256", message, { key, dsaEncoding: "ieee-p1363" }, signature)) ?? false;
  },
  verifyOther(publicKey, { hash, saltLength }, message, signature) {
    const key = orUndefined(() => createPublicKey({ key: Buffer.from(publicKey), format: "der", type: "spki" }));
    if (key === undefined) return false;
    // OpenSSL accepts a PSS signature without its leading zeros, which would be a second form of the same request.
    const { modulusLength } = key.asymmetricKeyDetails ?? {};
    if (modulusLength !== undefined && signature.length !== Math.ceil(modulusLength / 8)) return false;
    const pss = saltLength === undefined ? {} : { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
    return orUndefined(() => verify(hash, message, { key, dsaEncoding: "ieee-p1363", ...pss }, signature)) ?? false;
  },
};

/** The cache size: two signatures for each request that fits in a validator's queue. */
const REMEMBERED = 256;

/** Wraps a verifier with a cache of recently verified signatures. */
export function rememberingValid(signatures: DeviceSignatures): DeviceSignatures {
  const valid = new BoundedMap<string, true>(REMEMBERED);
  const once =
    (kind: "verifyEd25519" | "verifyP256"): DeviceSignatures["verifyP256"] =>
    (key, message, signature) => {
      const digest = createHash("sha256").update(key).update(signature).update(message).digest("base64");
      const name = `${kind} ${key.length} ${signature.length} ${digest}`;
      if (valid.has(name)) return true;
      const isValid = signatures[kind](key, message, signature);
      if (isValid) valid.set(name, true);
      return isValid;
    };
  return { ...signatures, verifyEd25519: once("verifyEd25519"), verifyP256: once("verifyP256") };
}
