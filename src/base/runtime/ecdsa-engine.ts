/**
 * Native code for threshold ECDSA: OpenSSL for multiples of points, hashes and ciphers, and HACL* for scalars.
 * docs/security/machines.md states what their constant time covers.
 */
import {
  createCipheriv,
  createDecipheriv,
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../collections/bounded-map.js";
import { CURVES, scalarBytes } from "../crypto/ecdsa/curve.js";
import type { Engine, Field, PublicEngine } from "../crypto/ecdsa/engine.js";
import type { CurveName } from "../crypto/ecdsa/types.js";
import { loadField } from "./hacl-field.js";

const NONCE = new Uint8Array(12);
const TAG_BYTES = 16;
const JWK_CURVE = { p256: "P-256", secp256k1: "secp256k1" } as const;

/** One ECDH object per curve is reused, because creating it costs more than a point multiplication. */
const ecdh = { p256: createECDH("prime256v1"), secp256k1: createECDH("secp256k1") };
const publicKeys = new BoundedMap<string, KeyObject>(256);

/** Converts a Buffer to a plain Uint8Array. Callers expect `slice` to copy, but a Buffer's `slice` returns a view. */
const plain = (bytes: Buffer): Uint8Array => new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);

function jwkOf(curve: CurveName, point: Uint8Array): { kty: string; crv: string; x: string; y: string } {
  const bytes = Buffer.from(point);
  return {
    kty: "EC",
    crv: JWK_CURVE[curve],
    x: bytes.toString("base64url", 1, 33),
    y: bytes.toString("base64url", 33),
  };
}

/**
 * The engine for parties that only coordinate a signature or a key sharing, and hold no shares. It does not need
 * `hacl-wasm`.
 */
export const publicEcdsaEngine: PublicEngine = {
  sha256: (data) => plain(createHash("sha256").update(data).digest()),
  shake256: (data, outputLength) => plain(createHash("shake256", { outputLength }).update(data).digest()),
  seal(key, text) {
    const cipher = createCipheriv("aes-256-gcm", key, NONCE);
    return plain(Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]));
  },
  unseal(key, sealed) {
    if (sealed.length < TAG_BYTES) return undefined;
    const decipher = createDecipheriv("aes-256-gcm", key, NONCE).setAuthTag(sealed.subarray(-TAG_BYTES));
    const text = decipher.update(sealed.subarray(0, -TAG_BYTES));
    try {
      decipher.final();
      return plain(text);
    } catch {
      text.fill(0);
      return undefined;
    }
  },
  multiplyBase(curve, scalar) {
    ecdh[curve].setPrivateKey(scalar);
    return plain(ecdh[curve].getPublicKey());
  },
  multiplyToX(curve, point, scalar) {
    ecdh[curve].setPrivateKey(scalar);
    return plain(ecdh[curve].computeSecret(point));
  },
  verify(curve, publicKey, message, signature) {
    try {
      const key = publicKeys.remember(`${curve}/${bytesToHex(publicKey)}`, () =>
        createPublicKey({ format: "jwk", key: jwkOf(curve, publicKey) }),
      );
      return verify("sha256", message, { key, dsaEncoding: "ieee-p1363" }, signature);
    } catch {
      return false;
    }
  },
};

/**
 * The DER prefix and suffix around a P-256 secret in ECPrivateKey (RFC 5915). A JWK would leave the key in a string
 * that cannot be erased.
 */
const SEC1 = [hexToBytes("30310201010420"), hexToBytes("a00a06082a8648ce3d030107")] as const;

function signWith(secret: Uint8Array, message: Uint8Array): Uint8Array {
  const der = Buffer.concat([SEC1[0], secret, SEC1[1]]);
  const key = createPrivateKey({ key: der, format: "der", type: "sec1" });
  der.fill(0);
  return plain(sign("sha256", message, { key, dsaEncoding: "ieee-p1363" }));
}

async function fieldsOf(curve: CurveName): Promise<{ scalars: Field; coordinates: Field }> {
  const { Fn, Fp } = CURVES[curve].Point;
  return { scalars: await loadField(Fn.ORDER), coordinates: await loadField(Fp.ORDER) };
}

async function load(): Promise<Engine> {
  const fields = { p256: await fieldsOf("p256"), secp256k1: await fieldsOf("secp256k1") };
  return {
    ...publicEcdsaEngine,
    scalars: (curve) => fields[curve].scalars,
    coordinates: (curve) => fields[curve].coordinates,
    sign: signWith,
    wipe() {
      for (const one of Object.values(ecdh)) one.setPrivateKey(scalarBytes(1n));
    },
  };
}

let loaded: Promise<Engine> | undefined;

/**
 * The engine of a member; it is loaded once.
 * @throws SwarmkeepError `ecdsa-unavailable` without the package `hacl-wasm`
 */
export function loadEcdsaEngine(): Promise<Engine> {
  return (loaded ??= load());
}
