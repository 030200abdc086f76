/**
 * Encodes PEM (RFC 7468) in chunks, so that a daemon can serve requests while it encodes a CRL of several megabytes.
 */

/** The chunk size: a multiple of the 48 bytes in a line, and small enough to pass as the arguments of one call. */
const PART_BYTES = 48 * 128;

/** Yields whole lines. */
export function* pemParts(label: string, encoded: Uint8Array): Generator<string> {
  yield `-----BEGIN ${label}-----\n`;
  for (let from = 0; from < encoded.length; from += PART_BYTES) {
    const text = btoa(Reflect.apply(String.fromCharCode, undefined, encoded.subarray(from, from + PART_BYTES)));
    yield text.replace(/.{1,64}/g, "$&\n");
  }
  yield `-----END ${label}-----\n`;
}
