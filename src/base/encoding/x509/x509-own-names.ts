/**
 * Own names in an issuer's certificate (docs/protocol.md, section 6.4): the name spaces that the root CA permits for
 * registrars. Name constraints enforce them. An extension of the cross-certificate lists them again, since the constraints
 * cannot tell them from the hosts of members.
 */
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { X509_OID } from "../../statements/x509.js";
import { DER, der, derOid, derSequence, readSequence } from "../der.js";
import { isNameSpace } from "./name-spaces.js";
import { type X509Certificate, extension } from "./x509.js";

/** Maximum number of a mesh's name spaces. Each is twice in a certificate of at most 4,096 bytes. */
export const MAXIMUM_NAME_SPACES = 24;
const OWN_NAMES = derOid(X509_OID.ownNames);

/** Returns the extension, or none for a mesh without own names. */
export function ownNamesExtension(spaces: readonly string[]): Uint8Array[] {
  const texts = spaces.map((space) => der(DER.utf8String, utf8ToBytes(space)));
  return spaces.length === 0 ? [] : [extension(OWN_NAMES, false, derSequence(...texts))];
}

/** Returns the name spaces of a cross-certificate. @throws Refusal `malformed` */
export function readOwnNames({ extensions }: X509Certificate): string[] {
  const value = extensions.get(bytesToHex(OWN_NAMES));
  if (value === undefined) return [];
  const list = readSequence(value, "crossCertificate.ownNames", "names");
  const spaces: string[] = [];
  while (!list.done) spaces.push(String.fromCharCode(...list.content(DER.utf8String)));
  if (!spaces.every(isNameSpace)) throw list.problem("has a text that is not a domain or a range");
  return spaces;
}
