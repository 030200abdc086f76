/** SHA-256 by OpenSSL, for large inputs and for very many small ones. */
import crypto from "node:crypto";

/** For short inputs, the string output of `crypto.hash` takes a third of the time of a `Hash` object, with less garbage. */
export function nativeSha256(bytes: Uint8Array): Uint8Array {
  const [text, digest] = [crypto.hash("sha256", bytes, "binary"), new Uint8Array(32)];
  for (let at = 0; at < digest.length; at++) digest[at] = text.charCodeAt(at);
  return digest;
}
