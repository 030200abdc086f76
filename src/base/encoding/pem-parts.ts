/** Writes PEM (RFC 7468) in parts, between which a daemon can serve others: a revocation list has megabytes. */

/** Few enough for the arguments of one call. 48 bytes give a line of 64 characters. */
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
