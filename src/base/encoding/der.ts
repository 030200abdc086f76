/**
 * A strict reader and a writer for the parts of DER (ITU-T X.690, section 10) that X.509 and PKCS#10 need.
 *
 * The X.509 library `@peculiar/x509` was measured: it costs a device 100 ms at startup and 12 MB of memory, and
 * verifies asynchronously. A verifier only needs two fixed profiles, for which this code is smaller and stricter.
 */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../crypto/bytes.js";
import { malformed } from "./refusal.js";

export const DER = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  /** [n], constructed. */
  context: (n: number): number => 0xa0 | n,
} as const;

// ---- Writing -------------------------------------------------------------------------------------------------------

/** Encodes an element: tag, shortest length, content. */
export function der(tag: number, ...content: readonly Uint8Array[]): Uint8Array {
  let size = 0;
  for (const part of content) size += part.length;
  let digits = 0;
  if (size >= 0x80) for (let rest = size; rest > 0; rest = Math.floor(rest / 256)) digits++;
  // Allocate only one array per element: a certificate has about 80 elements, and allocation dominates the encoding
  // time.
  const element = new Uint8Array(2 + digits + size);
  element[0] = tag;
  element[1] = digits === 0 ? size : 0x80 | digits;
  for (let i = 0; i < digits; i++) element[1 + digits - i] = Math.floor(size / 256 ** i) % 256;
  let at = 2 + digits;
  for (const part of content) {
    element.set(part, at);
    at += part.length;
  }
  return element;
}

export const derSequence = (...content: readonly Uint8Array[]): Uint8Array => der(DER.sequence, ...content);

/** Encodes a non-negative INTEGER from its big-endian bytes. */
export function derInteger(bigEndian: Uint8Array): Uint8Array {
  let first = 0;
  while (first < bigEndian.length - 1 && bigEndian[first] === 0) first++;
  const digits = bigEndian.subarray(first);
  return der(
    DER.integer,
    (digits[0] ?? 0) < 0x80 && digits.length > 0 ? digits : concatBytes(Uint8Array.of(0), digits),
  );
}

export function derBitString(bytes: Uint8Array, unusedBits = 0): Uint8Array {
  return der(DER.bitString, Uint8Array.of(unusedBits), bytes);
}

/** Encodes an object identifier. Arcs may have any size, since UUID arcs under 2.25 have 128 bits. */
export function derOid(dotted: string): Uint8Array {
  const [first = 0n, second = 0n, ...others] = dotted.split(".").map(BigInt);
  const bytes = [first * 40n + second, ...others].flatMap((arc) => {
    const digits = [Number(arc & 0x7fn)];
    for (let rest = arc >> 7n; rest > 0n; rest >>= 7n) digits.unshift(Number(rest & 0x7fn) | 0x80);
    return digits;
  });
  return der(DER.oid, Uint8Array.from(bytes));
}

/** Returns the dotted form, for messages. @param encoded as returned by `derOid` */
export function dottedOid(encoded: Uint8Array): string {
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of new DerReader(encoded, "oid").content(DER.oid)) {
    arc = (arc << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0n;
  }
  const [both = 0n, ...others] = arcs;
  const first = both < 80n ? both / 40n : 2n;
  return [first, both - first * 40n, ...others].join(".");
}

/** Encodes UTCTime up to 2049, GeneralizedTime afterwards (RFC 5280, section 4.1.2.5). `seconds` since 1970. */
export function derTime(seconds: number): Uint8Array {
  const text = new Date(seconds * 1000).toISOString().replace(/[-:T]|\.\d+/g, "");
  return Number(text.slice(0, 4)) < 2050
    ? der(DER.utcTime, utf8ToBytes(text.slice(2)))
    : der(DER.generalizedTime, utf8ToBytes(text));
}

// ---- Reading -------------------------------------------------------------------------------------------------------

/** Reads consecutive elements. Every method throws Refusal `malformed` with the reader's field. */
export class DerReader {
  readonly #bytes: Uint8Array;
  readonly #field: string;
  #at = 0;

  constructor(bytes: Uint8Array, field: string) {
    this.#bytes = bytes;
    this.#field = field;
  }

  /** Whether the next element has this tag. */
  has(tag: number): boolean {
    return this.#bytes[this.#at] === tag;
  }

  get done(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** Returns the next element including its header, for signatures and comparisons of names. */
  whole(tag: number): Uint8Array {
    const start = this.#at;
    this.content(tag);
    return this.#bytes.subarray(start, this.#at);
  }

  /** Returns the content of the next element. */
  content(tag: number): Uint8Array {
    const found = this.#bytes[this.#at];
    if (found !== tag) {
      const what = found === undefined ? "the end" : `tag 0x${found.toString(16)}`;
      throw this.problem(`has ${what} instead of tag 0x${tag.toString(16)}`);
    }
    const length = this.#length();
    const start = this.#at;
    if (length > this.#bytes.length - start) throw this.problem(`is truncated: it should have ${length} bytes`);
    this.#at += length;
    return this.#bytes.subarray(start, this.#at);
  }

  /** Returns the next element including its header, with any tag. */
  any(): Uint8Array {
    const tag = this.#bytes[this.#at];
    if (tag === undefined || (tag & 0x1f) === 0x1f) throw this.problem("has no element with a single-byte tag");
    return this.whole(tag);
  }

  /** Returns a reader for the next element's content. */
  enter(tag: number, field: string): DerReader {
    return new DerReader(this.content(tag), `${this.#field}.${field}`);
  }

  /** Same as `enter`, but does not consume the element. */
  peek(tag: number, field: string): DerReader {
    const start = this.#at;
    const reader = this.enter(tag, field);
    this.#at = start;
    return reader;
  }

  /** Reads a non-negative INTEGER as `length` bytes, big-endian. */
  integer(length: number): Uint8Array {
    const content = this.content(DER.integer);
    const [first = 0xff, second = 0xff] = content;
    if (first >= 0x80 || (first === 0 && content.length > 1 && second < 0x80)) {
      throw this.problem("has an integer that is negative, empty or not in its shortest form");
    }
    const digits = first === 0 ? content.subarray(1) : content;
    if (digits.length > length) throw this.problem(`has an integer of ${digits.length} bytes, more than ${length}`);
    const padded = new Uint8Array(length);
    padded.set(digits, length - digits.length);
    return padded;
  }

  /** Reads a BIT STRING of whole bytes. */
  bitString(): Uint8Array {
    const content = this.content(DER.bitString);
    if (content[0] !== 0) throw this.problem("has a bit string that is empty or not of whole bytes");
    return content.subarray(1);
  }

  /**
   * Reads a BOOLEAN with the default false, like all booleans in X.509. DER omits default values (X.690, section 11.5),
   * but certmonger and others write them, so they are accepted.
   */
  isTrue(): boolean {
    if (!this.has(DER.boolean)) return false;
    const [value, ...more] = this.content(DER.boolean);
    if (more.length === 0 && (value === 0xff || value === 0)) return value === 0xff;
    throw this.problem("has a boolean that is not valid DER");
  }

  /** Skips the next element if it equals `encoded`; returns whether it did. */
  skipIf(encoded: Uint8Array): boolean {
    const same = equalBytes(this.#bytes.subarray(this.#at, this.#at + encoded.length), encoded);
    if (same) this.#at += encoded.length;
    return same;
  }

  /** Reads UTCTime or GeneralizedTime, as required by RFC 5280, section 4.1.2.5, as seconds since 1970. */
  time(): number {
    const tag = this.has(DER.utcTime) ? DER.utcTime : DER.generalizedTime;
    const element = this.whole(tag);
    const text = String.fromCharCode(...element.subarray(2, 18));
    const century = tag === DER.generalizedTime ? "" : text < "5" ? "20" : "19";
    const [year, month, day, hour, minute, second] =
      /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(century + text)?.slice(1) ?? [];
    const seconds = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) / 1000;
    if (Number.isNaN(seconds) || !equalBytes(derTime(seconds), element)) {
      throw this.problem(`has ${JSON.stringify(text)} instead of a time`);
    }
    return seconds;
  }

  /** Checks that all elements were read. */
  end(): void {
    if (!this.done) throw this.problem(`has ${this.#bytes.length - this.#at} unexpected bytes at the end`);
  }

  problem(text: string): Error {
    return malformed(this.#field, text);
  }

  #length(): number {
    const first = this.#bytes[this.#at + 1];
    this.#at += 2;
    if (first === undefined) throw this.problem("is truncated within a length");
    if (first < 0x80) return first;
    const size = first - 0x80;
    const bytes = this.#bytes.subarray(this.#at, this.#at + size);
    this.#at += size;
    if (size === 0 || size > 4 || bytes.length < size) throw this.problem("has an indefinite or truncated length");
    const length = bytes.reduce((value, byte) => value * 256 + byte, 0);
    if (bytes[0] === 0 || length < 0x80) throw this.problem("has a length that is not in its shortest form");
    return length;
  }
}

/** Returns a reader for the content of a SEQUENCE that fills `encoded`. @throws Refusal `malformed` */
export function readSequence(encoded: Uint8Array, field: string, name: string): DerReader {
  const file = new DerReader(encoded, field);
  const content = file.enter(DER.sequence, name);
  file.end();
  return content;
}
