/** Values in requests to the transit API, with the errors of HashiCorp Vault for invalid ones. */

/** An error of the API: its body is `{"errors": [message]}`. */
export class TransitError extends Error {
  override readonly name = "TransitError";
  readonly status: number;

  constructor(message: string, status = 400) {
    super(message);
    this.status = status;
  }
}

/** The fields of a request, or of one item of a batch. */
export type Fields = Readonly<Record<string, unknown>>;

/** Returns undefined if the field is missing or null. @throws TransitError */
export function textOf(fields: Fields, name: string): string | undefined {
  const value = fields[name] ?? undefined;
  if (value === undefined || typeof value === "string") return value;
  throw new TransitError(`field "${name}" must be a string`);
}

/** A value of the request as an error message repeats it: a batch repeats it for each item. */
export function shortened(value: string): string {
  return value.length > 40 ? `${value.slice(0, 40)}...` : value;
}

/** Also takes a number or text, as Vault does, whose own command sends only text. @throws TransitError */
export function isSet(fields: Fields, name: string): boolean {
  const value = String(fields[name] ?? false).toLowerCase();
  if (["true", "t", "1"].includes(value)) return true;
  if (["false", "f", "0", ""].includes(value)) return false;
  throw new TransitError(`field "${name}" must be true or false`);
}

/** Also takes a number written as text, as Vault does. @throws TransitError */
export function integerOf(fields: Fields, name: string, otherwise: number): number {
  const value = fields[name] ?? otherwise;
  const number = typeof value === "string" && /^[0-9]{1,9}$/.test(value) ? Number(value) : value;
  if (Number.isSafeInteger(number) && (number as number) >= 0) return number as number;
  throw new TransitError(`field "${name}" must be a whole number`);
}

/** Base64 as Go's standard encoding reads it: padded, line breaks ignored. @throws TransitError naming the position */
export function decodeBase64(text: string): Buffer {
  const digits = text.replaceAll(/[\r\n]/g, "");
  const [valid = ""] = /^[A-Za-z0-9+/]*/.exec(digits) ?? [];
  const padding = digits.slice(valid.length);
  const isWhole = digits.length % 4 === 0 && ["", "=", "=="].includes(padding);
  if (isWhole) return Buffer.from(digits, "base64");
  const at = padding === "" ? valid.length - (valid.length % 4) : valid.length;
  throw new TransitError(`illegal base64 data at input byte ${at}`);
}

/** The field in base64; undefined if it is missing. @throws TransitError */
export function bytesOf(fields: Fields, name: string): Buffer | undefined {
  const text = textOf(fields, name);
  return text === undefined ? undefined : decodeBase64(text);
}

/** `vault:v<version>:<base64>`: a ciphertext, signature or code, and the version of the key that made it. */
export interface Versioned {
  readonly version: number;
  readonly bytes: Uint8Array;
}

export function formatVersioned({ version, bytes }: Versioned): string {
  return `vault:v${version}:${Buffer.from(bytes).toString("base64")}`;
}

/** @param what `ciphertext`, `signature` or `HMAC`. @throws TransitError */
export function parseVersioned(text: string, what: string): Versioned {
  const refuse = (problem: string): TransitError => new TransitError(`invalid ${what}: ${problem}`);
  if (!text.startsWith("vault:v")) throw refuse("no prefix");
  const [version = "", encoded, ...others] = text.slice("vault:v".length).split(":");
  if (encoded === undefined || others.length > 0) throw refuse("wrong number of fields");
  if (!/^[1-9][0-9]{0,5}$/.test(version)) throw refuse("version number could not be decoded");
  try {
    return { version: Number(version), bytes: decodeBase64(encoded) };
  } catch (error) {
    throw refuse(`could not decode base64: ${(error as Error).message}`);
  }
}
