/**
 * The key types that can be certified for third-party software (docs/protocol/certificates.md, section 2.2): the device
 * key types Ed25519 and P-256, plus P-384 (RFC 5480) and RSA (RFC 3279). P-384 and RSA keys sign only TLS handshakes
 * and certificate requests, never Swarmkeep's own messages.
 */
import { p384 } from "@noble/curves/nist.js";
import { bytesToNumberBE } from "@noble/curves/utils.js";

import { KEY_TYPE, type KeyType } from "../statements/cose.js";
import { DER, type DerReader, derOid, derSequence, readSequence } from "./der.js";
import { Refusal } from "./refusal.js";

export interface DeviceKey {
  readonly type: KeyType;
  /** Ed25519: 32 bytes (RFC 8032). P-256: 33 bytes, compressed (SEC 1, section 2.3.3). */
  readonly bytes: Uint8Array;
}

export interface TlsOnlyKey {
  readonly type: "p384" | "rsa";
  /** SubjectPublicKeyInfo, DER. */
  readonly bytes: Uint8Array;
}

export type CertifiedKey = DeviceKey | TlsOnlyKey;

/**
 * Allowed RSA modulus sizes. Smaller keys are too weak (NIST SP 800-131A), and much TLS software rejects larger keys.
 */
const RSA_BITS = { least: 2_048, most: 4_096 } as const;
/** Allowed public exponents: from the FIPS 186-5 minimum to the largest value that Go accepts. */
const RSA_EXPONENT = { least: 65_537n, most: 2n ** 31n - 1n } as const;
/** A modulus has no factor below this (Baseline Requirements of the CA/Browser Forum, section 6.1.6). */
const LEAST_FACTOR = 752n;

const RSA_ALGORITHM = derSequence(derOid("1.2.840.113549.1.1.1"), Uint8Array.of(0x05, 0));
export const P384_ALGORITHM = derSequence(derOid("1.2.840.10045.2.1"), derOid("1.3.132.0.34"));
const P384_UNCOMPRESSED_LENGTH = 97;

export const CERTIFIED_KEYS = "P-256, P-384, Ed25519, or RSA of 2,048 to 4,096 bits";
export const KEY_ADVICE = `Use a key of one of these types: ${CERTIFIED_KEYS}.`;

export function isDeviceKey(key: CertifiedKey): key is DeviceKey {
  return key.type === KEY_TYPE.ed25519 || key.type === KEY_TYPE.p256;
}

/** Requires an Ed25519 or P-256 key, the only types in Swarmkeep's own protocol. @throws Refusal `wrong-kind` */
export function expectDeviceKey(key: CertifiedKey): DeviceKey {
  if (isDeviceKey(key)) return key;
  const name = key.type === "rsa" ? "RSA" : "P-384";
  throw new Refusal("wrong-kind", `the public key has the type ${name}; expected Ed25519 or P-256`, {
    advice:
      "Use a P-256 or Ed25519 key. Others are certified only by ACME, and by EST with a one-time code, a certificate in the list of `fleet provision --inventory` or a renewal.",
  });
}

/**
 * Reads the next SubjectPublicKeyInfo if it has a P-384 or RSA key.
 * @throws Refusal `malformed`; `wrong-kind` for an RSA key whose modulus or exponent is not allowed
 */
export function readTlsOnlyKey(parent: DerReader): TlsOnlyKey | undefined {
  const info = parent.peek(DER.sequence, "subjectPublicKeyInfo");
  const type = info.skipIf(RSA_ALGORITHM) ? "rsa" : info.skipIf(P384_ALGORITHM) ? "p384" : undefined;
  if (type === undefined) return undefined;
  const bits = info.bitString();
  info.end();
  if (type === "rsa") checkRsa(bits);
  else if (bits.length !== P384_UNCOMPRESSED_LENGTH || !p384.utils.isValidPublicKey(bits, false)) {
    throw info.problem("has a P-384 key that is not an uncompressed point of the curve");
  }
  return { type, bytes: Uint8Array.from(parent.whole(DER.sequence)) };
}

/** @param encoded RSAPublicKey (RFC 8017, appendix A.1.1) */
function checkRsa(encoded: Uint8Array): void {
  const numbers = readSequence(encoded, "key", "rsa");
  const modulus = bytesToNumberBE(numbers.integer(encoded.length));
  const exponent = bytesToNumberBE(numbers.integer(encoded.length));
  numbers.end();
  const unfit = (problem: string): Refusal =>
    new Refusal("wrong-kind", `the RSA key ${problem}`, { advice: KEY_ADVICE });
  const size = modulus.toString(2).length;
  if (size < RSA_BITS.least || size > RSA_BITS.most) {
    throw unfit(`has ${size} bits; expected ${RSA_BITS.least} to ${RSA_BITS.most}`);
  }
  if (exponent < RSA_EXPONENT.least || exponent > RSA_EXPONENT.most || exponent % 2n === 0n) {
    const found = exponent > RSA_EXPONENT.most ? "a larger one" : exponent;
    throw unfit(`needs an odd exponent from ${RSA_EXPONENT.least} to ${RSA_EXPONENT.most}, and has ${found}`);
  }
  for (let factor = 2n; factor < LEAST_FACTOR; factor++) {
    if (modulus % factor === 0n) throw unfit(`has a modulus with the factor ${factor}`);
  }
}
