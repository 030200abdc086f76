/**
 * Messages of CoAP (RFC 7252, section 3) and the values of their options. A server has to reject every format error, so
 * this file has its own decoder: the package coap-packet accepts truncated tokens and options.
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { malformed } from "../base/encoding/refusal.js";

export const TYPE = { confirmable: 0, nonConfirmable: 1, acknowledgement: 2, reset: 3 } as const;

const codeOf = (kind: number, detail: number): number => (kind << 5) | detail;

/** RFC 7252, section 12.1; RFC 7959; RFC 8516. */
export const CODE = {
  empty: 0,
  get: 1,
  post: 2,
  changed: codeOf(2, 4),
  content: codeOf(2, 5),
  continue: codeOf(2, 31),
  badRequest: codeOf(4, 0),
  unauthorized: codeOf(4, 1),
  badOption: codeOf(4, 2),
  forbidden: codeOf(4, 3),
  notFound: codeOf(4, 4),
  methodNotAllowed: codeOf(4, 5),
  notAcceptable: codeOf(4, 6),
  incomplete: codeOf(4, 8),
  tooLarge: codeOf(4, 13),
  unsupportedFormat: codeOf(4, 15),
  tooManyRequests: codeOf(4, 29),
  internalError: codeOf(5, 0),
  badGateway: codeOf(5, 2),
  unavailable: codeOf(5, 3),
  noProxy: codeOf(5, 5),
} as const;

/** RFC 7252, section 12.2; RFC 7959. Odd numbers are critical. */
export const OPTION = {
  uriHost: 3,
  etag: 4,
  uriPort: 7,
  uriPath: 11,
  contentFormat: 12,
  maxAge: 14,
  uriQuery: 15,
  accept: 17,
  block2: 23,
  block1: 27,
  size2: 28,
  proxyUri: 35,
  proxyScheme: 39,
  size1: 60,
} as const;

export type CoapOption = readonly [number: number, value: Uint8Array];

export interface CoapMessage {
  readonly type: number;
  readonly code: number;
  readonly id: number;
  /** At most 8 bytes. */
  readonly token: Uint8Array;
  readonly options: readonly CoapOption[];
  readonly payload: Uint8Array;
}

const VERSION = 1;
const HEADER_LENGTH = 4;
const MAXIMUM_TOKEN_LENGTH = 8;
const MAXIMUM_OPTIONS = 32;
const PAYLOAD_MARKER = 0xff;

/** Returns a code as `4.04`. */
export function codeText(code: number): string {
  return `${code >> 5}.${String(code & 31).padStart(2, "0")}`;
}

/** Returns the fields that even a malformed message has; undefined if it is too short, or of another version. */
export function headerOf(encoded: Uint8Array): Pick<CoapMessage, "type" | "code" | "id"> | undefined {
  const [first = 0, code = 0] = encoded;
  if (encoded.length < HEADER_LENGTH || first >> 6 !== VERSION) return undefined;
  return { type: (first >> 4) & 3, code, id: uintOf(encoded.subarray(2, 4)) };
}

/** @throws Refusal `malformed` */
export function decodeCoapMessage(encoded: Uint8Array): CoapMessage {
  const header = headerOf(encoded);
  if (header === undefined) throw malformed("coap", "has no header of version 1");
  if (header.code === CODE.empty && encoded.length > HEADER_LENGTH)
    throw malformed("coap", "is empty, but has content");
  let at = HEADER_LENGTH;
  const take = (length: number, field: string): Uint8Array => {
    if (at + length > encoded.length) throw malformed(field, "is truncated");
    return encoded.subarray(at, (at += length));
  };
  const extended = (nibble: number): number => {
    if (nibble === 15) throw malformed("coap.option", "has the reserved delta or length 15");
    return nibble < 13 ? nibble : (nibble === 13 ? 13 : 269) + uintOf(take(nibble - 12, "coap.option"));
  };
  const tokenLength = (encoded[0] as number) & 15;
  if (tokenLength > MAXIMUM_TOKEN_LENGTH) throw malformed("coap.token", `has the reserved length ${tokenLength}`);
  const token = take(tokenLength, "coap.token");
  const options: CoapOption[] = [];
  for (let number = 0; at < encoded.length && encoded[at] !== PAYLOAD_MARKER;) {
    if (options.length === MAXIMUM_OPTIONS) throw malformed("coap", `has more than ${MAXIMUM_OPTIONS} options`);
    const first = encoded[at++] as number;
    number += extended(first >> 4);
    if (number > 0xffff) throw malformed("coap.option", `has the number ${number}, above 65535`);
    options.push([number, take(extended(first & 15), "coap.option")]);
  }
  if (at === encoded.length - 1) throw malformed("coap.payload", "is empty after its marker");
  return { ...header, token, options, payload: encoded.subarray(at + 1) };
}

/** Encodes a message. Options are sorted by number, and repeated options keep their order. */
export function encodeCoapMessage({ type, code, id, token, options, payload }: CoapMessage): Uint8Array {
  const parts = [Uint8Array.of((VERSION << 6) | (type << 4) | token.length, code, id >> 8, id), token];
  let previous = 0;
  for (const [number, value] of options.toSorted(([a], [b]) => a - b)) {
    const [delta, ...moreDelta] = nibbleOf(number - previous);
    const [length, ...moreLength] = nibbleOf(value.length);
    parts.push(Uint8Array.of((delta << 4) | length, ...moreDelta, ...moreLength), value);
    previous = number;
  }
  return concatBytes(...parts, ...(payload.length === 0 ? [] : [Uint8Array.of(PAYLOAD_MARKER), payload]));
}

function nibbleOf(value: number): [nibble: number, ...extension: number[]] {
  if (value < 13) return [value];
  return value < 269 ? [13, value - 13] : [14, (value - 269) >> 8, value - 269];
}

/** Reads an unsigned value (RFC 7252, section 3.2). */
export function uintOf(value: Uint8Array): number {
  return value.reduce((sum, byte) => sum * 256 + byte, 0);
}

/** Returns an option with an unsigned value below 2^32, without leading zeros. */
export function uintOption(number: number, value: number): CoapOption {
  const bytes = [value >>> 24, value >>> 16, value >>> 8, value].filter((shifted) => shifted !== 0);
  return [number, Uint8Array.from(bytes)];
}

/** The value of Block1 or Block2 (RFC 7959, section 2.2). */
export interface Block {
  readonly number: number;
  readonly more: boolean;
  /** 16 to 1,024 bytes, a power of two; 2,048 stands for the reserved exponent. */
  readonly size: number;
}

export function blockOf(value: number): Block {
  return { number: value >> 4, more: (value & 8) !== 0, size: 16 << (value & 7) };
}

export function blockOption(option: number, { number, more, size }: Block): CoapOption {
  return uintOption(option, (number << 4) | (more ? 8 : 0) | (Math.log2(size) - 4));
}
