/**
 * Hardware public keys and signature verification. Only common key sizes are accepted, since a huge key takes seconds.
 */
import { type KeyObject, constants, createPublicKey, verify } from "node:crypto";

import { EvidenceError } from "./errors.js";

export type Hash = "sha1" | "sha256" | "sha384" | "sha512";
/** `raw` signatures are r | s; `der` ones are a SEQUENCE. The salt of PSS may have any length, since TPMs differ in it. */
export type SignatureForm = "der" | "raw" | "pkcs1" | "pss";

const CURVES = { "P-256": 32, "P-384": 48, "P-521": 66 } as const;
export type Curve = keyof typeof CURVES;
const CURVE_NAMES = new Set<string | undefined>(["prime256v1", "secp384r1", "secp521r1"]);
const RSA_KEY_BITS = new Set<number | undefined>([2_048, 3_072, 4_096]);

/**
 * Creates a key, and checks that its type and size are among the supported ones.
 * @throws EvidenceError `evidence-unsupported`
 */
export function supportedKey(create: () => KeyObject, field: string): KeyObject {
  let key: KeyObject;
  try {
    key = create();
  } catch (cause) {
    throw new EvidenceError("evidence-unsupported", field, "is not a valid public key", cause);
  }
  const { namedCurve, modulusLength, publicExponent } = key.asymmetricKeyDetails ?? {};
  const isEc = key.asymmetricKeyType === "ec" && CURVE_NAMES.has(namedCurve);
  const isRsa = key.asymmetricKeyType === "rsa" && publicExponent === 65_537n && RSA_KEY_BITS.has(modulusLength);
  if (isEc || isRsa) return key;
  throw new EvidenceError(
    "evidence-unsupported",
    field,
    "is neither a key on P-256, P-384 or P-521, nor RSA of 2048 to 4096 bits",
  );
}

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");

/**
 * Imports a public key of a supported type.
 * @param info SubjectPublicKeyInfo, DER.
 * @throws EvidenceError `evidence-unsupported`
 */
export function keyOfInfo(info: Uint8Array, field: string): KeyObject {
  return supportedKey(() => createPublicKey({ key: Buffer.from(info), format: "der", type: "spki" }), field);
}

/**
 * Imports an elliptic curve public key from its coordinates.
 * @param point x | y.
 * @throws EvidenceError `evidence-unsupported`, also for a point that is not on the curve
 */
export function keyOfPoint(curve: Curve, point: Uint8Array, field: string): KeyObject {
  const size = CURVES[curve];
  const [x, y] = [base64url(point.subarray(0, size)), base64url(point.subarray(size))];
  return supportedKey(() => createPublicKey({ key: { kty: "EC", crv: curve, x, y }, format: "jwk" }), field);
}

/** Returns the RSA key with the exponent 65537. @throws EvidenceError `evidence-unsupported` */
export function keyOfModulus(modulus: Uint8Array, field: string): KeyObject {
  return supportedKey(
    () => createPublicKey({ key: { kty: "RSA", n: base64url(modulus), e: "AQAB" }, format: "jwk" }),
    field,
  );
}

/** Returns false, and never throws, for an invalid signature or a key of another type. */
export function isSignedBy(
  key: KeyObject,
  { hash, form }: { readonly hash: Hash; readonly form: SignatureForm },
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  const isForEc = form === "der" || form === "raw";
  if (key.asymmetricKeyType !== (isForEc ? "ec" : "rsa")) return false;
  const options = isForEc
    ? { dsaEncoding: form === "raw" ? ("ieee-p1363" as const) : ("der" as const) }
    : form === "pss"
      ? { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_AUTO }
      : { padding: constants.RSA_PKCS1_PADDING };
  try {
    return verify(hash, message, { key, ...options }, signature);
  } catch {
    return false;
  }
}
