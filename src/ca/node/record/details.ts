/** Finds the names and the proof that a signer records with a certificate. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { addressText } from "../../../base/encoding/ip-address.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../../base/encoding/x509/x509-extensions.js";
import { type X509Profile, readX509 } from "../../../base/encoding/x509/x509-frame.js";
import { readSubjectValues } from "../../core/x509/subject.js";
import { signedBySwarm } from "../../core/x509/x509-authority.js";
import { type CertificateDetails, type Origin, certificateReference } from "../../record/notes.js";

/** Skips the key, whose decoding would cost more than the rest. */
const NAMES_ONLY: X509Profile<undefined, unknown> = {
  maximumLength: Infinity,
  readAlgorithm: () => undefined,
  readKey: (reader) => reader.any(),
  readSignature: (_, reader) => reader.bitString(),
};
/** Number of DNS names at the beginning of a device's certificate that follow from its index and scope. */
const STANDARD_NAMES = 2;

export function renewalOrigin(
  { serial, notBefore }: { readonly serial: Uint8Array; readonly notBefore: number },
  isFresh: boolean,
): Origin {
  return { proof: "certificate", reference: certificateReference(bytesToHex(serial), notBefore), isFresh };
}

/** Reads the names from the bytes that are signed, so that the record cannot differ from the certificate. */
export function detailsOf(
  origin: Origin & { readonly scope: string },
  tbs: Uint8Array | undefined,
): CertificateDetails {
  if (tbs === undefined) return { ...origin, hasStandardNames: false, names: [] };
  const x509 = readX509(signedBySwarm(tbs, new Uint8Array(64)), "certificate", NAMES_ONLY);
  const alternative = x509.extensions.get(bytesToHex(SUBJECT_ALT_NAME)) as Uint8Array;
  const { dns, ip } = readAlternativeNames(alternative, "certificate.names");
  const hasStandardNames = origin.proof !== "acme-credential";
  return {
    ...origin,
    hasStandardNames,
    commonName: readSubjectValues(x509, "commonName").find((name) => !hasStandardNames || name !== dns[0]),
    serialNumber: readSubjectValues(x509, "serialNumber")[0],
    names: [...dns.slice(hasStandardNames ? STANDARD_NAMES : 0), ...ip.map(addressText)],
  };
}
