/** Decodes the input of the page Certificates: pasted text, a link or a file. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { mainObjectOf } from "../../base/encoding/files/certificate-file.js";
import { decodeText } from "../../base/statements/text.js";

/** Returns the data of a link with `#verify=DATA`, which a terminal may have wrapped or a mail program escaped. */
export function linkedIn(text: string): string | undefined {
  const data = /[#&]verify=([\w+/=%-]+)/.exec(text.replace(/\s+/g, ""))?.[1];
  return data?.replace(/%([0-9a-f]{2})/gi, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));
}

/** Converts pasted text (hexadecimal digits, Base64, PEM or a link) to hexadecimal. Returns undefined for other text. */
export function hexOf(text: string): string | undefined {
  const compact = (linkedIn(text) ?? text).replace(/\s+/g, "");
  const digits = compact.replace(/^0x/i, "");
  if (digits.length > 0 && digits.length % 2 === 0 && /^[0-9a-f]+$/i.test(digits)) return digits.toLowerCase();
  try {
    const main = mainObjectOf(text);
    if (main !== undefined) return bytesToHex(main.der);
    const base64 = compact.replace(/-/g, "+").replace(/_/g, "/");
    if (base64.length < 8 || !/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) return undefined;
    return bytesToHex(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)));
  } catch {
    return undefined;
  }
}

/**
 * Returns a file's content in hex. A file of hex digits, Base64, PEM or PKCS#7 is decoded first; any other is taken as binary.
 */
export function hexOfFile(bytes: Uint8Array): string {
  try {
    const main = mainObjectOf(bytes);
    if (main !== undefined) return bytesToHex(main.der);
  } catch {
    // The verdict then says that the file cannot be decoded.
    return bytesToHex(bytes);
  }
  const text = decodeText(bytes);
  return (/^[\t\n\r -~]*$/.test(text) ? hexOf(text) : undefined) ?? bytesToHex(bytes);
}
