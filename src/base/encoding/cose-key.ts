/**
 * Public keys of devices: as COSE_Key (RFC 9052, section 7; RFC 9053, section 7), and in the form of manifest leaves.
 */
import { COSE_ALG, type DeviceAlgorithm, KEY_TYPE } from "../statements/cose.js";
import type { CborValue } from "./cbor.js";
import type { CertifiedKey, DeviceKey } from "./certified-key.js";
import { type SignedObject, bytesToSign } from "./cose.js";
import { type Reader, boolean, bytes, entry, map, oneOf, optional } from "./reader.js";
import { malformed } from "./refusal.js";
import type { DeviceSignatures } from "./signatures.js";

export type { DeviceKey };

/** Labels and values of COSE_Key that the two types of keys use. */
const LABEL = { keyType: 1, curve: -1, x: -2, ySign: -3 } as const;
const OKP = { keyType: 1, curve: 6 } as const;
const EC2 = { keyType: 2, curve: 1 } as const;

/** First byte of a compressed point: y even, y odd. */
const SEC1 = { even: 2, odd: 3 } as const;

/**
 * Converts a device's public key to a COSE_Key map.
 * @example
 * ```ts
 * coseKey(device.key).get(1); // => 1
 * ```
 */
export function coseKey(key: DeviceKey): CborValue {
  if (key.type === KEY_TYPE.ed25519) {
    return new Map<number, CborValue>([
      [LABEL.keyType, OKP.keyType],
      [LABEL.curve, OKP.curve],
      [LABEL.x, key.bytes],
    ]);
  }
  return new Map<number, CborValue>([
    [LABEL.keyType, EC2.keyType],
    [LABEL.curve, EC2.curve],
    [LABEL.x, key.bytes.subarray(1)],
    [LABEL.ySign, key.bytes[0] === SEC1.odd],
  ]);
}

const readFields = map({
  keyType: entry(LABEL.keyType, oneOf(OKP.keyType, EC2.keyType)),
  curve: entry(LABEL.curve, oneOf(OKP.curve, EC2.curve)),
  x: entry(LABEL.x, bytes(32)),
  ySign: optional(LABEL.ySign, boolean),
});

/**
 * Reads a COSE_Key. Whether the bytes are a point of the curve is checked when a signature is verified.
 * @example
 * ```ts
 * readCoseKey(coseKey(device.key), "key"); // => device.key
 * ```
 */
export const readCoseKey: Reader<DeviceKey> = (value, field) => {
  const { keyType, curve, x, ySign } = readFields(value, field);
  if (keyType === OKP.keyType && curve === OKP.curve && ySign === undefined) {
    return { type: KEY_TYPE.ed25519, bytes: x };
  }
  if (keyType === EC2.keyType && curve === EC2.curve && ySign !== undefined) {
    return { type: KEY_TYPE.p256, bytes: Uint8Array.of(ySign ? SEC1.odd : SEC1.even, ...x) };
  }
  throw malformed(field, "must be an Ed25519 key {1: 1, -1: 6, -2: x} or a P-256 key {1: 2, -1: 1, -2: x, -3: y sign}");
};

/**
 * The signature algorithm of a key.
 * @example
 * ```ts
 * algorithmOf(device.key); // => -8
 * ```
 */
export function algorithmOf(key: DeviceKey): DeviceAlgorithm {
  return key.type === KEY_TYPE.ed25519 ? COSE_ALG.eddsa : COSE_ALG.es256;
}

/**
 * Verifies a device's signature with the algorithm of its key.
 * @example
 * ```ts
 * verifyByDevice(device.key, message, await device.sign(message), checks.device); // => true
 * ```
 */
export function verifyByDevice(
  key: CertifiedKey,
  message: Uint8Array,
  signature: Uint8Array,
  signatures: DeviceSignatures,
): boolean {
  return key.type === KEY_TYPE.ed25519
    ? signatures.verifyEd25519(key.bytes, message, signature)
    : key.type === KEY_TYPE.p256 && signatures.verifyP256(key.bytes, message, signature);
}

/**
 * Returns whether a device's key signed an object of the profile, with the algorithm of the key.
 * @param externalAad the EIP-712 domain separator of the mesh's TrustAnchor, 32 bytes
 * @example
 * ```ts
 * const answer = decodeAnswer(decodePresentation(presentation).answer);
 * isSignedByDevice(answer, device.key, trust.externalAad, checks.device); // => true
 * ```
 */
export function isSignedByDevice(
  object: SignedObject,
  key: DeviceKey,
  externalAad: Uint8Array,
  signatures: DeviceSignatures,
): boolean {
  const message = bytesToSign(object, externalAad, object.payload);
  return object.algorithm === algorithmOf(key) && verifyByDevice(key, message, object.signature, signatures);
}
