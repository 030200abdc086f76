/** Values in requests to the transit API, with the errors of HashiCorp Vault for invalid ones. */

/** An error of the API: its body is `{"errors": [message]}`, with an empty list for an empty message. */
export class TransitError extends Error {
  override readonly name = "TransitError";
  readonly status: number;

  constructor(message: string, status = 400) {
    super(message);
    this.status = status;
  }
}

/** An error that Vault reports as a list with one entry, unless it concerns an item of a batch. */
export class ListedError extends TransitError {}

export function permissionDenied(): TransitError {
  return new ListedError("permission denied", 403);
}

/** The fields of a request, of an answer, or of one item of a batch. */
export type Fields = Readonly<Record<string, unknown>>;

/** Truncates a request value for an error message, which a batch may repeat for every item. */
export function shortened(value: string): string {
  return value.length > 40 ? `${value.slice(0, 40)}...` : value;
}

export function quoted(value: string): string {
  return JSON.stringify(shortened(value));
}

/**
 * Base64 as Go's standard encoding reads it: padded, line breaks ignored.
 * @param prefix prepended to the error message
 * @throws TransitError naming the position
 */
export function decodeBase64(text: string, prefix = ""): Buffer {
  const digits = text.replaceAll(/[\r\n]/g, "");
  const end = digits.search(/[^A-Za-z0-9+/]/);
  const padding = end === -1 ? "" : digits.slice(end);
  const isWhole = digits.length % 4 === 0 && ["", "=", "=="].includes(padding);
  if (isWhole) return Buffer.from(digits, "base64");
  const at = end === -1 ? digits.length - (digits.length % 4) : end;
  throw new TransitError(`${prefix}illegal base64 data at input byte ${at}`);
}

/** `vault:v<version>:<base64>`: a ciphertext, signature or HMAC, and the version of the key that made it. */
export interface Versioned {
  readonly version: number;
  readonly bytes: Uint8Array;
}

/** `base64url` is the form of JWS, without padding. */
export type Encoding = "base64" | "base64url";

export function formatVersioned({ version, bytes }: Versioned, encoding: Encoding = "base64"): string {
  return `vault:v${version}:${Buffer.from(bytes).toString(encoding)}`;
}

export type VersionedKind = "ciphertext" | "signature" | "HMAC";

/**
 * Parses `vault:v<version>:<base64>`.
 * @throws TransitError
 */
export function parseVersioned(text: string, what: VersionedKind, encoding: Encoding = "base64"): Versioned {
  const refuse = (problem: string): TransitError => new TransitError(`invalid ${what}: ${problem}`);
  if (!text.startsWith("vault:v")) {
    throw what === "HMAC" ? new TransitError("invalid HMAC to verify: no prefix") : refuse("no prefix");
  }
  const colon = text.indexOf(":", "vault:v".length);
  if (colon === -1) throw refuse("wrong number of fields");
  const [digits, encoded] = [text.slice("vault:v".length, colon), text.slice(colon + 1)];
  if (!/^[0-9]{1,9}$/.test(digits)) throw refuse("version number could not be decoded");
  // Treat version 0 as 1, because early Vault versions counted from 0.
  const version = Number(digits) || 1;
  if (what === "HMAC")
    return { version, bytes: decodeBase64(encoded, "unable to decode verification HMAC as base64: ") };
  try {
    return { version, bytes: decodeBase64(encoding === "base64" ? encoded : standardForm(encoded)) };
  } catch {
    throw what === "signature" ? new TransitError("invalid base64 signature value") : refuse("could not decode base64");
  }
}

/**
 * Converts base64url to standard base64. `+`, `/` and `=` in the input are replaced with an invalid character, so that
 * decoding fails.
 */
function standardForm(text: string): string {
  const digits = text.replaceAll(/[\r\n]/g, "").replaceAll(/[+/=]/g, "!");
  return digits.replaceAll("-", "+").replaceAll("_", "/") + "=".repeat(-digits.length & 3);
}
