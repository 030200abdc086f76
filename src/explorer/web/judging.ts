/** Runs the verification in a worker, which is stopped when it takes too long and started again for the next object. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { mainObjectOf } from "../../base/encoding/files/certificate-file.js";
import type { Trust } from "../views/certificates/view.js";
import { decodeText } from "../../base/statements/text.js";
import { ask } from "./data.js";
import type { Case, Verdict } from "./verdict.js";

/**
 * Time limit for one verification. A BLS pairing in JavaScript takes some hundredths of a second; the margin is for
 * slow phones.
 */
const PATIENCE_MILLISECONDS = 15_000;
/** The largest object, a trust bundle, has 100,000 bytes; as hexadecimal or PEM up to twice as many. */
export const MAXIMUM_INPUT = 250_000;

export async function judge(given: Omit<Case, "trust">): Promise<Verdict> {
  const trust = await ask<Trust>("/trust");
  const worker = new Worker(new URL("./judge.ts", import.meta.url), { type: "module" });
  try {
    return await new Promise<Verdict>((resolve) => {
      const refuse = (words: string): void =>
        resolve({ accepted: false, code: "no-verdict", words, checks: [], facts: [], times: [] });
      setTimeout(() => refuse("The check took too long and was stopped."), PATIENCE_MILLISECONDS);
      worker.addEventListener("error", () => refuse("The check is not supported by this browser."));
      worker.addEventListener("message", ({ data }: MessageEvent<Verdict>) => resolve(data));
      worker.postMessage({ ...given, trust } satisfies Case);
    });
  } finally {
    worker.terminate();
  }
}

/** Converts pasted text (hexadecimal digits, Base64 or PEM) to hexadecimal. Returns undefined for other text. */
export function hexOf(text: string): string | undefined {
  const compact = text.replace(/\s+/g, "");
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
