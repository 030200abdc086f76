/** Serial numbers of a P-256 issuer's certificates. Each change of its names gives the same key a new revision. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";

/** The first bits of a serial: 01 for a certificate of up to 90 days, 001 for a longer one. */
const PREFIX = { usual: 0x40, lasting: 0x20 } as const;

/** Returns whether a serial belongs to an issuer of more than 90 days. A CRL entry has no other sign of that. */
export const isLastingSerial = (serial: Uint8Array): boolean => (serial[0] as number) >> 5 === PREFIX.lasting >> 5;

/** Derives a serial from the key and the revision, so that a revocation can list every certificate for that key. */
export function serialOf(
  meshId: Uint8Array,
  subject: Uint8Array,
  key: X509Certificate["key"],
  revision: number,
  isLasting: boolean,
): Uint8Array {
  const serial = sha256(concatBytes(meshId, subject, key.bytes)).slice(0, 16);
  const prefix = isLasting ? PREFIX.lasting : PREFIX.usual;
  serial[0] = ((serial[0] as number) & (prefix - 1)) | prefix;
  serial[15] = (serial[15] as number) ^ revision;
  return serial;
}

/** Returns the serials of an issuer's certificates, from the first to the given one. */
export function serialsOf(meshId: Uint8Array, { subject, key, serial }: X509Certificate): Uint8Array[] {
  const ofRevision = (revision: number): Uint8Array =>
    serialOf(meshId, subject, key, revision, isLastingSerial(serial));
  const revision = (ofRevision(0)[15] as number) ^ (serial.at(-1) as number);
  return [...Array.from({ length: revision }, (_, earlier) => ofRevision(earlier)), serial];
}

/** Returns whether `later` is the certificate `earlier`, or a later one of the same issuer. */
export function isRevisionOf(meshId: Uint8Array, later: X509Certificate, earlier: X509Certificate): boolean {
  return serialsOf(meshId, later).some((serial) => equalBytes(serial, earlier.serial));
}
