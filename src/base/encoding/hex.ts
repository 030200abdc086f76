/**
 * Hexadecimal with the prefix `0x`, as on the ledger. Without the prefix it is `bytesToHex` and `hexToBytes` of `@noble/hashes`. Unlike
 * `Buffer.from`, which stops silently at the first invalid digit, both decoders refuse invalid text.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

/** Returns `0x` and two digits in lower case for each byte. */
export function toHex0x(bytes: Uint8Array): string {
  return `0x${bytesToHex(bytes)}`;
}

/** @throws RangeError unless the text is `0x` and an even number of hexadecimal digits */
export function fromHex0x(text: string): Uint8Array<ArrayBuffer> {
  if (!/^0x/i.test(text)) throw new RangeError("hexadecimal text has to begin with 0x");
  return hexToBytes(text.slice(2)) as Uint8Array<ArrayBuffer>;
}

/**
 * Reads hexadecimal text from a person or a file, with or without `0x`. Returns undefined if it is invalid or empty, or
 * if `length` is given and the number of bytes differs.
 */
export function readHex(text: unknown, length?: number): Uint8Array | undefined {
  const digits = typeof text === "string" ? text.replace(/^0x/, "") : "";
  const isWhole = digits.length % 2 === 0 && (length === undefined || digits.length === 2 * length);
  return isWhole && /^[0-9a-fA-F]+$/.test(digits) ? hexToBytes(digits) : undefined;
}
