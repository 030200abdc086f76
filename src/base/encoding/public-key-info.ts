/** Keys and signatures in X.509 and PKCS#10: P-256 (RFC 5480, RFC 3279) and Ed25519 (RFC 8410). */
import { p256 } from "@noble/curves/nist.js";
import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../collections/bounded-map.js";
import { KEY_TYPE } from "../statements/cose.js";
import { CERTIFIED_KEYS, type CertifiedKey, KEY_ADVICE, isDeviceKey, readTlsOnlyKey } from "./certified-key.js";
import type { DeviceKey } from "./cose-key.js";
import { DER, type DerReader, DerReader as Reader, derBitString, derInteger, derOid, derSequence } from "./der.js";
import { Refusal } from "./refusal.js";

const EC_PUBLIC_KEY = "1.2.840.10045.2.1";
const ED25519_ALGORITHM = derSequence(derOid("1.3.101.112"));
const P256_KEY_ALGORITHM = derSequence(derOid(EC_PUBLIC_KEY), derOid("1.2.840.10045.3.1.7"));
const ECDSA_WITH_SHA256 = derSequence(derOid("1.2.840.10045.4.3.2"));
const UNCOMPRESSED_LENGTH = 65;

/** The AlgorithmIdentifier of signatures by a key of this type. */
export function signatureAlgorithm(type: DeviceKey["type"]): Uint8Array {
  return type === KEY_TYPE.ed25519 ? ED25519_ALGORITHM : ECDSA_WITH_SHA256;
}

/** Names of algorithms and curves in requests from other software, by the dotted form of their object identifier. */
const ALGORITHM_NAMES: Readonly<Record<string, string>> = {
  "1.2.840.113549.1.1.1": "RSA",
  "1.2.840.113549.1.1.4": "RSA with MD5",
  "1.2.840.113549.1.1.5": "RSA with SHA-1",
  "1.2.840.113549.1.1.10": "RSA-PSS",
  "1.2.840.113549.1.1.11": "RSA with SHA-256",
  [EC_PUBLIC_KEY]: "an elliptic curve",
  "1.2.840.10045.3.1.7": "P-256",
  "1.2.840.10045.4.1": "ECDSA with SHA-1",
  "1.2.840.10045.4.3.2": "ECDSA with SHA-256",
  "1.2.840.10045.4.3.3": "ECDSA with SHA-384",
  "1.2.840.10045.4.3.4": "ECDSA with SHA-512",
  "1.3.36.3.3.2.8.1.1.7": "brainpoolP256r1",
  "1.3.101.110": "X25519",
  "1.3.101.112": "Ed25519",
  "1.3.101.113": "Ed448",
  "1.3.132.0.10": "secp256k1",
  "1.3.132.0.34": "P-384",
  "1.3.132.0.35": "P-521",
};

/** Reads the next AlgorithmIdentifier and returns its name, for error messages. @throws Refusal `malformed` */
export function readAlgorithmName(parent: DerReader): string {
  const identifier = parent.enter(DER.sequence, "algorithm");
  const names = [identifier.content(DER.oid)];
  if (identifier.has(DER.oid)) names.push(identifier.content(DER.oid));
  const [algorithm = "", curve] = names.map((oid) => ALGORITHM_NAMES[dotted(oid)] ?? dotted(oid));
  if (curve === undefined) return algorithm;
  return algorithm === ALGORITHM_NAMES[EC_PUBLIC_KEY] ? curve : `${algorithm} on ${curve}`;
}

/** Dotted form of an object identifier from its DER content. */
function dotted(oid: Uint8Array): string {
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of oid) {
    arc = (arc << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0n;
  }
  const [first = 0n, ...others] = arcs;
  const top = first < 80n ? first / 40n : 2n;
  return [top, first - 40n * top, ...others].join(".");
}

/**
 * Cache of encoded P-256 keys, by compressed point in hex. Decompression takes 0.3 ms, and in a renewal the same key
 * has just been read from the client's certificate.
 */
const encodedKeys = new BoundedMap<string, Uint8Array>(256);

const p256Info = (point: Uint8Array): Uint8Array => derSequence(P256_KEY_ALGORITHM, derBitString(point));

/** SubjectPublicKeyInfo; callers must not change it. @throws if a P-256 key is not a valid point */
export function subjectPublicKeyInfo(key: CertifiedKey): Uint8Array {
  if (!isDeviceKey(key)) return key.bytes;
  if (key.type === KEY_TYPE.ed25519) return derSequence(ED25519_ALGORITHM, derBitString(key.bytes));
  return p256KeyInfo(key.bytes, (point) => p256.Point.fromBytes(point).toBytes(false));
}

/**
 * Returns the SubjectPublicKeyInfo of a compressed P-256 point. It ends with the two coordinates.
 * @param decompress called only if the key is not cached; it must throw for an invalid point
 */
export function p256KeyInfo(point: Uint8Array, decompress: (point: Uint8Array) => Uint8Array): Uint8Array {
  return encodedKeys.remember(bytesToHex(point), () => p256Info(decompress(point)));
}

/** @throws Refusal `malformed`, or `wrong-kind` for a key that is neither Ed25519 nor P-256 */
export function readSubjectPublicKeyInfo(parent: DerReader): DeviceKey {
  return readDeviceKey(parent, "Ed25519 or P-256", "Use a P-256 or Ed25519 key.");
}

/**
 * Reads the public key in a leaf certificate or a certificate request.
 * @throws Refusal `malformed`, or `wrong-kind` for an unsupported key type
 */
export function readCertifiedKey(parent: DerReader): CertifiedKey {
  return readTlsOnlyKey(parent) ?? readDeviceKey(parent, CERTIFIED_KEYS, KEY_ADVICE);
}

function readDeviceKey(parent: DerReader, expected: string, advice: string): DeviceKey {
  const info = parent.enter(DER.sequence, "subjectPublicKeyInfo");
  const isEd25519 = info.skipIf(ED25519_ALGORITHM);
  if (!isEd25519 && !info.skipIf(P256_KEY_ALGORITHM)) {
    const found = readAlgorithmName(info);
    info.bitString();
    // RFC 5480, section 2.1.1, allows only named curves.
    if (found === ALGORITHM_NAMES[EC_PUBLIC_KEY]) {
      throw new Refusal("wrong-kind", "the public key has explicit curve parameters in place of the curve's name", {
        advice: "Convert the key with `openssl ec -param_enc named_curve`, and make the request or certificate again.",
      });
    }
    throw new Refusal("wrong-kind", `the public key has the type ${found}; expected ${expected}`, { advice });
  }
  const bits = info.bitString();
  info.end();
  if (isEd25519) {
    if (bits.length !== 32) throw info.problem(`has an Ed25519 key of ${bits.length} bytes`);
    return { type: KEY_TYPE.ed25519, bytes: bits.slice() };
  }
  try {
    const key = { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(bits).toBytes(true) };
    if (bits.length === UNCOMPRESSED_LENGTH) encodedKeys.set(bytesToHex(key.bytes), p256Info(bits));
    return key;
  } catch {
    throw info.problem("has a P-256 key that is not a point of the curve");
  }
}

/** Order of P-256. */
const ORDER = p256.Point.Fn.ORDER;

/**
 * Returns the equivalent signature with s in the lower half: r | s, 64 bytes. OpenSSL produces both forms, and the
 * ledger accepts only this one.
 */
export function normalizeP256Signature(signature: Uint8Array): Uint8Array {
  const s = bytesToNumberBE(signature.subarray(32));
  if (s <= ORDER / 2n) return signature;
  return concatBytes(signature.subarray(0, 32), numberToBytesBE(ORDER - s, 32));
}

/**
 * Content of a signature's BIT STRING: a SEQUENCE of r and s for ECDSA, unchanged for Ed25519. `signature` has 64
 * bytes.
 */
export function signatureBits(type: DeviceKey["type"], signature: Uint8Array): Uint8Array {
  if (type === KEY_TYPE.ed25519) return derBitString(signature);
  const normal = normalizeP256Signature(signature);
  return derBitString(derSequence(derInteger(normal.subarray(0, 32)), derInteger(normal.subarray(32))));
}

/** Decodes a signature to 64 bytes. @throws Refusal `malformed` */
export function readSignatureBits(type: DeviceKey["type"], parent: DerReader, field: string): Uint8Array {
  const bits = parent.bitString();
  if (type === KEY_TYPE.ed25519) {
    if (bits.length !== 64) throw parent.problem(`has an Ed25519 signature of ${bits.length} bytes`);
    return bits;
  }
  const outer = new Reader(bits, field);
  const pair = outer.enter(DER.sequence, "ecdsa");
  const signature = concatBytes(pair.integer(32), pair.integer(32));
  pair.end();
  outer.end();
  return signature;
}
