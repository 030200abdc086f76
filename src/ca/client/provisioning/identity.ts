/**
 * Interface of the key that authenticates a device, so that the key may be in a TPM, a secure element or a PKCS#11
 * token. `softwareIdentity` implements it for devices without such hardware.
 */
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign, type KeyObject } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { preSharedIdentitySeed } from "../../core/pre-shared-key.js";
import { KEY_TYPE, type KeyType } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

export interface DeviceIdentity {
  readonly key: DeviceKey;
  /** Returns the signature in COSE form: Ed25519 64 bytes (RFC 8032), or ECDSA with SHA-256 as r | s, 64 bytes. */
  sign(message: Uint8Array): Promise<Uint8Array>;
}

/**
 * A key in memory. `privateKey` is Ed25519 or P-256. @throws SwarmkeepError `unsupported-key`
 * @example
 * ```ts
 * softwareIdentity(generateDeviceKey(1)).key.type; // => 1
 * ```
 */
export function softwareIdentity(privateKey: KeyObject): DeviceIdentity {
  const key = deviceKeyOf(createPublicKey(privateKey));
  return {
    key,
    async sign(message) {
      return key.type === KEY_TYPE.ed25519
        ? sign(null, message, privateKey)
        : sign("sha256", message, { key: privateKey, dsaEncoding: "ieee-p1363" });
    },
  };
}

/**
 * The public key in the form of manifests and certificates. @throws SwarmkeepError `unsupported-key`
 * @example
 * ```ts
 * const privateKey = generateDeviceKey(2); // ECDSA on P-256
 * deviceKeyOf(privateKey); // => softwareIdentity(privateKey).key
 * ```
 */
export function deviceKeyOf(publicKey: KeyObject): DeviceKey {
  const { asymmetricKeyType: type, asymmetricKeyDetails: { namedCurve } = {} } = publicKey;
  // Export only supported keys, since not every key type has a JWK form.
  const jwk = type === "ed25519" || namedCurve === "prime256v1" ? publicKey.export({ format: "jwk" }) : {};
  if (jwk.crv === "Ed25519" && jwk.x !== undefined) {
    return { type: KEY_TYPE.ed25519, bytes: new Uint8Array(Buffer.from(jwk.x, "base64url")) };
  }
  if (jwk.crv === "P-256" && jwk.x !== undefined && jwk.y !== undefined) {
    const y = Buffer.from(jwk.y, "base64url");
    const sign = ((y.at(-1) ?? 0) & 1) === 1 ? 3 : 2;
    return { type: KEY_TYPE.p256, bytes: Uint8Array.of(sign, ...Buffer.from(jwk.x, "base64url")) };
  }
  throw new SwarmkeepError(
    `a device key must be Ed25519 or ECDSA on P-256, not ${namedCurve ?? type?.toUpperCase() ?? publicKey.type}`,
    {
      kind: "usage",
      code: "unsupported-key",
      advice: "Generate one with `openssl genpkey -algorithm ED25519` or `openssl ecparam -name prime256v1 -genkey`.",
    },
  );
}

/**
 * Generates a private key.
 * @example
 * ```ts
 * generateDeviceKey(1).asymmetricKeyType; // => "ed25519"
 * ```
 */
export function generateDeviceKey(type: KeyType): KeyObject {
  return type === KEY_TYPE.ed25519
    ? generateKeyPairSync("ed25519").privateKey
    : generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
}

/** PKCS#8 header before the 32-byte seed of an Ed25519 key (RFC 8410, section 7). */
const ED25519_PKCS8_PREFIX = hexToBytes("302e020100300506032b657004220420");

/**
 * Derives the Ed25519 identity key of a device that has only a pre-shared key.
 * @example
 * ```ts
 * preSharedIdentityKey(new Uint8Array(32).fill(7)).asymmetricKeyType; // => "ed25519"
 * ```
 */
export function preSharedIdentityKey(preSharedKey: Uint8Array): KeyObject {
  const seed = preSharedIdentitySeed(preSharedKey);
  const der = Buffer.concat([ED25519_PKCS8_PREFIX, seed]);
  try {
    return createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  } finally {
    seed.fill(0);
    der.fill(0);
  }
}
