/** Serial numbers of a P-256 issuer's certificates. Each change of its names gives the same key a new revision. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { X509Certificate } from "../../../base/encoding/x509/x509.js";

/** Derives a serial from the key and the revision, so that a revocation can list every certificate for that key. */
export function serialOf(
  meshId: Uint8Array,
  subject: Uint8Array,
  key: X509Certificate["key"],
  revision: number,
): Uint8Array {
  const serial = sha256(concatBytes(meshId, subject, key.bytes)).slice(0, 16);
  serial[0] = ((serial[0] as number) & 0x3f) | 0x40;
  serial[15] = (serial[15] as number) ^ revision;
  return serial;
}

/** Returns the serials of an issuer's certificates, from the first to the given one. */
export function serialsOf(meshId: Uint8Array, { subject, key, serial }: X509Certificate): Uint8Array[] {
  const revision = (serialOf(meshId, subject, key, 0)[15] as number) ^ (serial.at(-1) as number);
  return [...Array.from({ length: revision }, (_, earlier) => serialOf(meshId, subject, key, earlier)), serial];
}

/** Returns whether `later` is the certificate `earlier`, or a later one of the same issuer. */
export function isRevisionOf(meshId: Uint8Array, later: X509Certificate, earlier: X509Certificate): boolean {
  return serialsOf(meshId, later).some((serial) => equalBytes(serial, earlier.serial));
}
