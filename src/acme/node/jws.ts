/** JSON Web Signatures of ACME clients (RFC 7515, flattened; RFC 8555, section 6.2), verified by node:crypto. */
import { createHash, createHmac, createPublicKey, timingSafeEqual, verify } from "node:crypto";

import { normalizeP384Signature } from "../../base/encoding/p384-signature.js";
import { normalizeP256Signature } from "../../base/encoding/public-key-info.js";
import * as v from "../../base/encoding/schema.js";
import { HttpError } from "../../base/net/error-body.js";

/** Algorithm of a signature for each supported kind of key: type and curve. */
const ALGORITHMS: Readonly<Record<string, { readonly name: string; readonly hash: string | undefined }>> = {
  "EC P-256": { name: "ES256", hash: "sha256" },
  "EC P-384": { name: "ES384", hash: "sha384" },
  "OKP Ed25519": { name: "EdDSA", hash: undefined },
  RSA: { name: "RS256", hash: "sha256" },
};
/** The JWK fields that define a key, in the order of RFC 7638, section 3. */
const MEMBERS: Readonly<Record<string, readonly string[]>> = {
  EC: ["crv", "kty", "x", "y"],
  OKP: ["crv", "kty", "x"],
  RSA: ["e", "kty", "n"],
};
export const ALGORITHM_NAMES: readonly string[] = Object.values(ALGORITHMS).map(({ name }) => name);
const MAC = /^HS(256|384|512)$/;
const BASE64URL = /^[A-Za-z0-9_-]*$/;
/** Length of an RSA modulus in base64url: 2,048 to 4,096 bits. */
const MODULUS = { minimum: 342, maximum: 684 } as const;
/** Minimum length of an RSA modulus without leading zeros. */
const MODULUS_BYTES = 256;
/** Maximum length of an RSA exponent in base64url, since verification time grows with the exponent. */
const EXPONENT_LENGTH = 11;

export type JsonObject = Readonly<Record<string, unknown>>;

export interface Jws {
  readonly header: JsonObject;
  /** The payload, decoded from base64url. */
  readonly payload: Buffer;
  readonly signedText: string;
  readonly signature: Buffer;
}

export function badRequest(problem: string): HttpError {
  return new HttpError(`the ACME request is invalid: ${problem}`, {
    status: 400,
    kind: "usage",
    code: "bad-jws",
    advice: "Use an ACME client that follows RFC 8555.",
  });
}

function badKey(): HttpError {
  return new HttpError("the key of the ACME account is not supported", {
    status: 400,
    kind: "usage",
    code: "bad-key",
    advice: "Use a P-256, P-384 or Ed25519 key, or an RSA key of 2048 to 4096 bits.",
  });
}

export function parseJson(text: string, what: string): JsonObject {
  return v.readJson(v.anyObject, text, () => badRequest(`the ${what} is not a JSON object`));
}

/** Decodes a signature without verifying it. @throws HttpError `bad-jws` */
export function parseJws(value: unknown): Jws {
  const { protected: head, payload, signature, header, signatures } = v.fieldsOf(value);
  const isText = (part: unknown): part is string => typeof part === "string" && BASE64URL.test(part);
  if (!isText(head) || !isText(payload) || !isText(signature) || header !== undefined || signatures !== undefined) {
    throw badRequest("it is not a flattened JWS with protected header, payload and signature");
  }
  const parsed = parseJson(Buffer.from(head, "base64url").toString("utf8"), "protected header");
  // RFC 7515, section 4.1.11: no extension is supported.
  if (parsed["crit"] !== undefined) throw badRequest("the protected header has critical extensions");
  return {
    header: parsed,
    payload: Buffer.from(payload, "base64url"),
    signedText: `${head}.${payload}`,
    signature: Buffer.from(signature, "base64url"),
  };
}

/** Decodes the body of a request without verifying it. @throws HttpError `bad-jws` */
export function jwsIn(body: Uint8Array): Jws {
  return parseJws(parseJson(Buffer.from(body).toString("utf8"), "body"));
}

/**
 * Parses the payload as a JSON object.
 * @throws HttpError `bad-jws`
 */
export function payloadOf({ payload }: Jws): JsonObject {
  return parseJson(payload.toString("utf8"), "payload");
}

/** Returns the canonical JSON of a public key (RFC 7638). @throws HttpError `bad-key` */
export function canonicalKey(jwk: unknown): string {
  const key = v.fieldsOf(jwk);
  const members =
    typeof key["kty"] === "string" && Object.hasOwn(MEMBERS, key["kty"]) ? MEMBERS[key["kty"]] : undefined;
  const values = members?.map((name) => [name, key[name]] as const) ?? [];
  const isComplete = values.length > 0 && values.every(([, text]) => typeof text === "string" && text.length <= 1_024);
  if (!isComplete || algorithmOf(key) === undefined) {
    throw badKey();
  }
  const { length } = String(key["n"] ?? "");
  if (
    key["kty"] === "RSA" &&
    (length < MODULUS.minimum || length > MODULUS.maximum || String(key["e"]).length > EXPONENT_LENGTH)
  ) {
    throw badKey();
  }
  return JSON.stringify(Object.fromEntries(values));
}

/**
 * Refuses a canonical RSA key that reaches the minimum length only with padding. `canonicalKey` has to accept such a
 * key, since a stored record may have one.
 * @throws HttpError `bad-key`
 */
export function expectStrongKey(key: string): void {
  const { n } = parseJson(key, "key");
  if (typeof n !== "string") return;
  const modulus = Buffer.from(n, "base64url");
  if (!modulus.subarray(0, 1 - MODULUS_BYTES).some((byte) => byte !== 0)) throw badKey();
}

/** Returns the canonical JSON of a SubjectPublicKeyInfo, also for a key that no account could have. */
export function canonicalKeyOf(spki: Uint8Array): string {
  const jwk = createPublicKey({ key: Buffer.from(spki), format: "der", type: "spki" }).export({ format: "jwk" });
  return JSON.stringify(jwk, [...(MEMBERS[jwk.kty ?? ""] ?? [])]);
}

function algorithmOf({ kty, crv }: Record<string, unknown>) {
  return ALGORITHMS[kty === "RSA" ? kty : `${String(kty)} ${String(crv)}`];
}

/** SHA-256 of the canonical key in base64url (RFC 7638). */
export function thumbprintOf(key: string): string {
  return createHash("sha256").update(key).digest("base64url");
}

/** Returns whether a signature is valid under a canonical key, with the one algorithm for its type. */
export function isSignedBy(key: string, { header, signedText, signature }: Jws): boolean {
  const jwk = parseJson(key, "key");
  const algorithm = algorithmOf(jwk);
  if (algorithm === undefined || header["alg"] !== algorithm.name) return false;
  try {
    const publicKey = createPublicKey({ key: jwk, format: "jwk" });
    const scheme = jwk["kty"] === "EC" ? ({ dsaEncoding: "ieee-p1363" } as const) : {};
    return verify(algorithm.hash, Buffer.from(signedText), { key: publicKey, ...scheme }, signature);
  } catch {
    // The key is invalid, for example a point that is not on its curve.
    return false;
  }
}

/**
 * Checks that the signature algorithm is supported.
 * @throws HttpError `bad-algorithm`
 */
export function expectAlgorithm({ header: { alg } }: Jws): void {
  if (ALGORITHM_NAMES.some((name) => name === alg)) return;
  throw new HttpError(`the signature algorithm ${JSON.stringify(alg ?? null).slice(0, 40)} is not supported`, {
    status: 400,
    kind: "usage",
    code: "bad-algorithm",
    advice: `Use one of ${ALGORITHM_NAMES.join(", ")}.`,
  });
}

/**
 * Verifies a request's signature under a key in canonical JSON.
 * @throws HttpError `bad-algorithm`, `bad-jws`
 */
export function expectSignedBy(key: string, jws: Jws): void {
  expectAlgorithm(jws);
  if (!isSignedBy(key, jws)) throw badRequest("it is not signed by the account's key");
}

/** Returns whether a signature is an HMAC under a secret, for external account bindings. */
export function isSignedWith(secret: Uint8Array, { header, signedText, signature }: Jws): boolean {
  const bits = typeof header["alg"] === "string" ? MAC.exec(header["alg"])?.[1] : undefined;
  if (bits === undefined) return false;
  const expected = createHmac(`sha${bits}`, secret).update(signedText).digest();
  return signature.length === expected.length && timingSafeEqual(signature, expected);
}

/**
 * Extracts the encoded account from an account URL. The host is ignored: it names the validator that created the URL.
 */
export function accountIn(kid: unknown): Uint8Array {
  const id = typeof kid === "string" ? /\/acme\/account\?id=([A-Za-z0-9_-]+)$/.exec(kid)?.[1] : undefined;
  if (id === undefined) throw unknownAccount();
  return new Uint8Array(Buffer.from(id, "base64url"));
}

export function unknownAccount(problem = "there is no account for this request"): HttpError {
  return new HttpError(problem, {
    status: 400,
    kind: "refused",
    code: "account-unknown",
    advice: "Register the client with the key identifier and HMAC key from the fleet's registrar.",
  });
}

/**
 * Returns the one encoding in which a verified request is stored and compared. Anybody can add spaces and fields to a
 * request, or replace s of an ECDSA signature by n - s. Clients send both forms of s, so neither is refused.
 */
export function canonicalJws({ header: { alg }, signedText, signature }: Jws): Uint8Array {
  const [head, payload] = signedText.split(".");
  const normalize = alg === "ES256" ? normalizeP256Signature : alg === "ES384" ? normalizeP384Signature : undefined;
  const canonical = Buffer.from(normalize?.(signature) ?? signature);
  const fields = { protected: head, payload, signature: canonical.toString("base64url") };
  return new TextEncoder().encode(JSON.stringify(fields));
}
