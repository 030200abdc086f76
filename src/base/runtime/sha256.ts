/** SHA-256 by OpenSSL, for large inputs and for very many small ones. */
import crypto from "node:crypto";

/**
 * Uses `crypto.hash` where available (Node 20.12 and later). For short inputs, its string output takes a third of the
 * time of a `Hash` object and creates less garbage.
 */
export function nativeSha256(bytes: Uint8Array): Uint8Array {
  if (crypto.hash === undefined) return Uint8Array.from(crypto.createHash("sha256").update(bytes).digest());
  const [text, digest] = [crypto.hash("sha256", bytes, "binary"), new Uint8Array(32)];
  for (let at = 0; at < digest.length; at++) digest[at] = text.charCodeAt(at);
  return digest;
}
