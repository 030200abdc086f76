/**
 * Finds the elements of BER (ITU-T X.690, section 8.1), in which Java and streaming encoders write PKCS#7. Only
 * containers are read this way: `DerReader` decodes the certificates and CRLs inside.
 */
import { Refusal } from "../refusal.js";

/** Limit of indefinite lengths within each other. PKCS#7 needs six. */
const MAXIMUM_DEPTH = 16;
const INDEFINITE = 0x80;
const LONG_TAG = 0x1f;

export interface BerElement {
  readonly tag: number;
  readonly whole: Uint8Array;
  readonly content: Uint8Array;
}

/** Returns the element with which `bytes` begin. @throws Refusal `malformed` */
export function firstElement(bytes: Uint8Array, depth = 0): BerElement {
  const [tag, first] = [bytes[0], bytes[1]];
  if (tag === undefined || first === undefined) throw new Refusal("malformed", "it is truncated");
  // Its second byte would pass for a length, and this reader would see other fields than TLS software does.
  if ((tag & LONG_TAG) === LONG_TAG) throw new Refusal("malformed", "it has a tag of several bytes");
  if (first === INDEFINITE) {
    if (depth === MAXIMUM_DEPTH) throw new Refusal("malformed", `it has more than ${MAXIMUM_DEPTH} levels`);
    let end = 2;
    while (bytes[end] !== 0 || bytes[end + 1] !== 0) end += firstElement(bytes.subarray(end), depth + 1).whole.length;
    return { tag, whole: bytes.subarray(0, end + 2), content: bytes.subarray(2, end) };
  }
  const start = first < INDEFINITE ? 2 : 2 + first - INDEFINITE;
  const end =
    start + (first < INDEFINITE ? first : bytes.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0));
  if (end > bytes.length) throw new Refusal("malformed", `it is truncated after ${bytes.length} of ${end} bytes`);
  return { tag, whole: bytes.subarray(0, end), content: bytes.subarray(start, end) };
}

/** Yields the elements that fill `bytes`. @throws Refusal `malformed` */
export function* elementsIn(bytes: Uint8Array = new Uint8Array()): Generator<BerElement, void> {
  for (let at = 0; at < bytes.length;) {
    const element = firstElement(bytes.subarray(at));
    at += element.whole.length;
    yield element;
  }
}
