/**
 * The names and the role requested in a certificate request, from the extensions in its attribute `extensionRequest` (RFC 2985,
 * section 5.4.2).
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { DER, DerReader } from "../../../base/encoding/der.js";
import { type CertificateRequest, EXTENSION_REQUEST } from "./pkcs10.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import {
  type AlternativeNames,
  BASIC_CONSTRAINTS,
  SUBJECT_ALT_NAME,
  readAlternativeNames,
} from "../../../base/encoding/x509/x509-extensions.js";

/** DNS names are in lower case, sorted and without duplicates. */
export interface RequestedNames extends AlternativeNames {
  /** Number of names of other types, such as e-mail addresses. */
  readonly others: number;
}

/**
 * Reads the requested names. Other extensions are only checked for their format, because the committee decides which
 * extensions a certificate has.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * readRequestedNames(decodeCertificateRequest(csr)).dns; // => ["lamp.example"]
 * ```
 */
export function readRequestedNames({ attributes }: CertificateRequest): RequestedNames {
  const value = readExtensions(attributes).get(bytesToHex(SUBJECT_ALT_NAME));
  if (value === undefined) return { dns: [], ip: [], uri: [], others: 0 };
  const names = readAlternativeNames(value, "csr.names");
  return { ...names, dns: [...new Set(names.dns.map((name) => name.toLowerCase()))].sort() };
}

/** Returns whether a request has the basic constraint CA:TRUE (RFC 5280, section 4.2.1.9). @throws Refusal `malformed` */
export function asksForAuthority({ attributes }: CertificateRequest): boolean {
  const value = readExtensions(attributes).get(bytesToHex(BASIC_CONSTRAINTS));
  return value !== undefined && new DerReader(value, "csr").enter(DER.sequence, "basicConstraints").isTrue();
}

/** Returns the values of the requested extensions, by their object identifiers in hexadecimal DER. */
function readExtensions(attributes: CertificateRequest["attributes"]): Map<string, Uint8Array> {
  const found = new Map<string, Uint8Array>();
  const values = attributes.get(bytesToHex(EXTENSION_REQUEST));
  if (values === undefined) return found;
  const set = new DerReader(values, "csr");
  const extensions = set.enter(DER.sequence, "extensions");
  if (!set.done) throw set.problem("has more than one list of extensions (RFC 2985 allows one)");
  while (!extensions.done) {
    const item = extensions.enter(DER.sequence, "extension");
    const oid = bytesToHex(item.whole(DER.oid));
    item.isTrue();
    const value = item.content(DER.octetString);
    item.end();
    if (found.has(oid)) throw item.problem("appears twice");
    found.set(oid, value);
  }
  return found;
}

/**
 * Returns the requested DNS names, sorted and without duplicates. The subject is ignored: a device's name is assigned
 * by the committee.
 * @throws Refusal `malformed`; `name-not-allowed` for names of other types
 * @example
 * ```ts
 * const bare = await makeCertificateRequest({ commonName: "lamp", key: device.key }, device.sign);
 * requestedNames(decodeCertificateRequest(bare)); // => []
 * ```
 */
export function requestedNames(request: CertificateRequest): string[] {
  const { dns, ip, uri, others } = readRequestedNames(request);
  if (ip.length + uri.length + others === 0) return [...dns];
  throw new Refusal(
    "name-not-allowed",
    "the request contains an address, a URI or another name that is not a DNS name",
    {
      field: "csr.names",
    },
  );
}
