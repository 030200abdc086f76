/**
 * Cross-certificate extensions that list names (docs/protocol/certificates.md, section 2.4). "Own names" are the
 * domains and address ranges that the root CA permits for registrars. Name constraints enforce them, but do not
 * distinguish them from the members' hosts, so an extension lists them again.
 */
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { X509_OID } from "../../statements/x509.js";
import { DER, der, derOid, derSequence, readSequence } from "../der.js";
import { isHostName, isNameSpace } from "./name-spaces.js";
import { type X509Certificate, extension } from "./x509.js";

/** Maximum number of name spaces in a mesh. Each appears twice in a certificate that is limited to 4,096 bytes. */
export const MAXIMUM_NAME_SPACES = 24;
const OWN_NAMES = derOid(X509_OID.ownNames);
/** Maximum number of DNS names shared by all members. */
export const MAXIMUM_SHARED_NAMES = 4;
const SHARED_NAMES = derOid(X509_OID.sharedNames);

/** Encodes the extensions that list the name spaces and the members' shared host names. An empty list is omitted. */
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

/** Returns the DNS names shared by all members. @throws Refusal `malformed` */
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
