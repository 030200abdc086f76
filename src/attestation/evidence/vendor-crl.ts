/** Revocation lists of hardware vendors (RFC 5280, section 5), for which Node has no reader. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, DerReader, derInteger, readSequence } from "../../base/encoding/der.js";
import { malformed } from "../../base/encoding/refusal.js";
import { when } from "../../base/statements/time.js";
import { EvidenceError } from "./errors.js";
import { isValidAt } from "./evidence.js";
import { isSignedBy } from "./keys.js";
import type { VendorChain } from "./vendor-certificate.js";
import { type VendorCertificate, keyOfCertificate, readVendorTime, signatureAlgorithm } from "./vendor-x509.js";

/** Maximum length of a revocation list in bytes. */
export const MAXIMUM_VENDOR_CRL = 1 << 18;
const VERSION_2 = derInteger(Uint8Array.of(1));

/** Removes leading zeros, so that a serial is found however its sign was encoded. */
function digitsOf(serial: Uint8Array): Uint8Array {
  const first = serial.findIndex((byte) => byte !== 0);
  return serial.subarray(first < 0 ? serial.length : first);
}

/** Returns whether this is a revocation list, which unlike a certificate begins with its version as a plain number. DER. */
export function isRevocationList(encoded: Uint8Array): boolean {
  return new DerReader(encoded, "file").enter(DER.sequence, "object").enter(DER.sequence, "tbs").has(DER.integer);
}

function readerAtIssuer(encoded: Uint8Array, field: string): DerReader {
  const tbs = readSequence(encoded, field, "list").enter(DER.sequence, "tbs");
  if (!tbs.skipIf(VERSION_2)) throw tbs.problem("does not have version 2");
  tbs.whole(DER.sequence);
  return tbs;
}

/** Returns the name of the issuer, DER. @throws Refusal `malformed` */
export function listIssuer(encoded: Uint8Array, field: string): Uint8Array {
  return readerAtIssuer(encoded, field).whole(DER.sequence);
}

/** Returns how many different authorities have issued these lists. @throws Refusal `malformed` */
export function issuerCount(lists: readonly Uint8Array[]): number {
  return new Set(lists.map((list) => bytesToHex(listIssuer(list, "list")))).size;
}

/** Returns an issuer's newest list, since an older one may lack a revocation. @throws Refusal `malformed` */
export function newestList(lists: readonly Uint8Array[], issuer: Uint8Array): Uint8Array | undefined {
  const own = lists.flatMap((list) => {
    const tbs = readerAtIssuer(list, "list");
    return equalBytes(tbs.whole(DER.sequence), issuer) ? [{ list, issued: readVendorTime(tbs) }] : [];
  });
  return own.sort((one, other) => other.issued - one.issued)[0]?.list;
}

/**
 * Finds the certificate in the chain that has the same issuer as the CRL `list`, and checks that it is not revoked.
 * @throws Refusal `malformed`; EvidenceError, also for a list of another authority
 */
export function checkAgainst(
  list: Uint8Array,
  { leaf, authorities }: VendorChain,
  options: { readonly time: number; readonly field: string },
): void {
  const issuer = listIssuer(list, options.field);
  const position = authorities.findIndex(({ subject }) => equalBytes(subject, issuer));
  const authority = authorities[Math.max(position, 0)] as VendorCertificate;
  checkNotRevoked(authorities[position - 1] ?? leaf, authority, list, options);
}

/**
 * Checks that a certificate is not on its issuer's revocation list, and that the list is signed and current.
 * @throws Refusal `malformed`; EvidenceError
 */
export function checkNotRevoked(
  certificate: VendorCertificate,
  issuer: VendorCertificate,
  encodedList: Uint8Array,
  { time, field }: { readonly time: number; readonly field: string },
): void {
  if (encodedList.length > MAXIMUM_VENDOR_CRL) {
    throw malformed(field, `has ${encodedList.length} bytes, above the limit of ${MAXIMUM_VENDOR_CRL}`);
  }
  const list = readSequence(encodedList, field, "list");
  const tbs = list.whole(DER.sequence);
  const reader = new DerReader(tbs, field).enter(DER.sequence, "tbs");
  if (!reader.skipIf(VERSION_2)) throw reader.problem("does not have version 2");
  const identifier = reader.whole(DER.sequence);
  const algorithm = signatureAlgorithm(identifier, field);
  const name = reader.whole(DER.sequence);
  if (!list.skipIf(identifier)) throw list.problem("names two different signature algorithms");
  const signature = list.bitString();
  list.end();
  if (!equalBytes(name, issuer.subject)) {
    throw new EvidenceError("evidence-untrusted", field, "is the revocation list of another authority");
  }
  if (!isSignedBy(keyOfCertificate(issuer, field), algorithm, tbs, signature)) {
    throw new EvidenceError("evidence-forged", field, "is not signed by its issuer");
  }
  const [thisUpdate, nextUpdate] = [readVendorTime(reader), readVendorTime(reader)];
  if (!isValidAt(time, thisUpdate, nextUpdate)) {
    const period = `is valid from ${when(thisUpdate)} to ${when(nextUpdate)}, not at ${when(time)}`;
    throw new EvidenceError("evidence-expired", field, period);
  }
  const revoked = reader.has(DER.sequence)
    ? reader.enter(DER.sequence, "entries")
    : new DerReader(new Uint8Array(), field);
  const own = digitsOf(certificate.serial);
  while (!revoked.done) {
    if (!equalBytes(digitsOf(revoked.enter(DER.sequence, "entry").content(DER.integer)), own)) continue;
    throw new EvidenceError("evidence-revoked", field, "lists a certificate of this machine");
  }
}
