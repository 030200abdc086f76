/**
 * Own names in an issuer's certificate (docs/protocol.md, section 6.4): the name spaces that the root CA permits for
 * registrars. Name constraints enforce them. An extension of the cross-certificate lists them again, since the constraints
 * cannot tell them from the hosts of members.
 */
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { X509_OID } from "../../statements/x509.js";
import { DER, der, derOid, derSequence, readSequence } from "../der.js";
import { isHostName, isNameSpace } from "./name-spaces.js";
import { type X509Certificate, extension } from "./x509.js";

/** Maximum number of a mesh's name spaces. Each is twice in a certificate of at most 4,096 bytes. */
export const MAXIMUM_NAME_SPACES = 24;
const OWN_NAMES = derOid(X509_OID.ownNames);
/** Maximum number of names that all members have. */
export const MAXIMUM_SHARED_NAMES = 4;
const SHARED_NAMES = derOid(X509_OID.sharedNames);

/** Returns the extensions that list name spaces, and the hosts that all members have; none for an empty list. */
export function namesExtensions(spaces: readonly string[], shared: readonly string[] = []): Uint8Array[] {
  const listing = (oid: Uint8Array, names: readonly string[]): Uint8Array[] => {
    const texts = names.map((name) => der(DER.utf8String, utf8ToBytes(name)));
    return names.length === 0 ? [] : [extension(oid, false, derSequence(...texts))];
  };
  return [...listing(OWN_NAMES, spaces), ...listing(SHARED_NAMES, shared)];
}

/** Returns the name spaces of a cross-certificate. @throws Refusal `malformed` */
export function readOwnNames(certificate: X509Certificate): string[] {
  return readList(certificate, OWN_NAMES, "crossCertificate.ownNames", isNameSpace);
}

/** Returns the DNS names that all members have. @throws Refusal `malformed` */
export function readSharedNames(certificate: X509Certificate): string[] {
  return readList(certificate, SHARED_NAMES, "crossCertificate.sharedNames", isHostName);
}

function readList(
  { extensions }: X509Certificate,
  oid: Uint8Array,
  field: string,
  isValid: (text: string) => boolean,
): string[] {
  const value = extensions.get(bytesToHex(oid));
  if (value === undefined) return [];
  const list = readSequence(value, field, "names");
  const names: string[] = [];
  while (!list.done) names.push(String.fromCharCode(...list.content(DER.utf8String)));
  if (!names.every(isValid)) throw list.problem("has a text that is not a domain or a range");
  return names;
}
