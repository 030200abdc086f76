/** Decodes text files as saved by editors, shells and spreadsheets. */
import { parseTime } from "./time.js";

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** UTF-16 without a byte order mark is detected by the first character, which is ASCII in all supported formats. */
export function encodingOf([first, second]: Uint8Array): Encoding {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== undefined) ? "utf-16be" : "utf-8";
}

/**
 * Decodes UTF-8, or UTF-16 as written by Windows programs, and removes the byte order mark. Invalid bytes become
 * U+FFFD.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/**
 * Same as `decodeText`, but returns UTF-8. UTF-8 input is not converted to a string, since a copy of a secret in a
 * string could not be erased.
 */
export function toUtf8(bytes: Uint8Array): Uint8Array {
  if (encodingOf(bytes) !== "utf-8") return new TextEncoder().encode(decodeText(bytes));
  return bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? bytes.subarray(3) : bytes;
}

/**
 * Matches control, line-break, invisible and bidirectional characters, except the two joiners that some writing systems
 * need.
 */
const HIDDEN = /(?!\u200c|\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/**
 * Makes user-supplied text safe to print on one terminal line. It uses JSON escapes, so JSON strings keep their value.
 */
export function visibleText(text: string): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(HIDDEN, (hidden) => hidden.split("").map(escaped).join(""));
}

/** Quotes the first 100 characters of a user's text for a message. */
export function quotedText(text: string): string {
  return visibleText(JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text));
}

/** Line and column of the character at `offset`, both counted from 1. */
export function placeOf(text: string, offset: number): { readonly line: number; readonly column: number } {
  const lines = text.slice(0, offset).split(/\r\n|\r|\n/);
  return { line: lines.length, column: (lines.at(-1) as string).length + 1 };
}

/** Parses a whole number that may be a string, as in spreadsheets and forms; undefined for any other value. */
export function wholeNumber(value: unknown): bigint | undefined {
  if (typeof value === "number") return Number.isSafeInteger(value) && value >= 0 ? BigInt(value) : undefined;
  return typeof value === "string" && /^\s*[0-9]{1,78}\s*$/.test(value) ? BigInt(value) : undefined;
}

const LATEST = 253_402_300_799;

/**
 * Parses a positive number of seconds since 1970, or a date (ISO 8601, start of the day in UTC); undefined for any
 * other value.
 */
export function secondsOf(value: unknown): number | undefined {
  const time = typeof value === "string" ? parseTime(value.trim()) : undefined;
  const seconds = time ?? Number(wholeNumber(value) ?? 0);
  return seconds > 0 && seconds <= LATEST ? seconds : undefined;
}
