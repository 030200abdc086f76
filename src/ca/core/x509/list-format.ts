/**
 * The format of a mesh's revocation lists (docs/protocol/certificates.md, section 4.1). Members have to build the same
 * bytes, so they change to the second format together, when the root has announced it on the ledger.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { derOid } from "../../../base/encoding/der.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { X509_OID } from "../../../base/statements/x509.js";

const EXTENSION = bytesToHex(derOid(X509_OID.secondListFormat));
/** Caches the result, which every request needs, by list identity. The projection replaces a list when it changes. */
const answers = new WeakMap<readonly string[], boolean>();

export const announcesSecondListFormat = ({ extensions }: X509Certificate): boolean => extensions.has(EXTENSION);

function announces(certificate: string): boolean {
  try {
    return announcesSecondListFormat(decodeX509Certificate(fromHex0x(certificate), "crossCertificate"));
  } catch (error) {
    // The contract does not parse certificates, so the stored bytes may be malformed.
    if (error instanceof Refusal) return false;
    throw error;
  }
}

/**
 * Returns whether any cross-certificate announces the second format. A later one cannot undo that, since the first
 * format would leave out revoked certificates of long periods.
 * @param certifications the ledger's cross-certificates by generation, in hexadecimal
 */
export function hasSecondListFormat(certifications: ReadonlyMap<bigint, readonly string[]> = new Map()): boolean {
  return [...certifications.values()].some((all) => {
    if (!answers.has(all)) answers.set(all, all.some(announces));
    return answers.get(all);
  });
}
