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
