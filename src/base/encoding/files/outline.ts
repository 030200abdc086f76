/** The fields by which callers select among a file's certificates, whatever their keys, versions and extensions. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../crypto/bytes.js";
import { DER, DerReader, derOid } from "../der.js";
import { Refusal } from "../refusal.js";
import { type BerElement, elementsIn, firstElement } from "./ber.js";
import { type FileObject, distinctObjects, readingObject } from "./der-objects.js";

const BASIC_CONSTRAINTS = derOid("2.5.29.19");
const REASON_CODE = derOid("2.5.29.21");
/** The reason with which a delta CRL ends a hold. */
const REMOVE_FROM_CRL = 8;

/** Unverified. All bytes are whole elements of DER. */
export interface Outline extends FileObject {
  readonly serial: Uint8Array;
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly keyInfo: Uint8Array;
  /** Seconds since 1970. */
  readonly notAfter: number;
  readonly isAuthority: boolean;
  readonly extensions: BerElement | undefined;
}

const signedFields = (der: Uint8Array): BerElement[] => [
  ...elementsIn(firstElement(firstElement(der).content).content),
];

/** @throws Refusal `malformed` */
export function outlineOf(certificate: FileObject): Outline {
  return readingObject(certificate.name, () => {
    const fields = signedFields(certificate.der).filter(({ tag }) => tag !== DER.context(0));
    const field = (position: number): Uint8Array => fields[position]?.whole ?? new Uint8Array();
    const [extensions] = elementsIn(fields.find(({ tag }) => tag === DER.context(3))?.content);
    const [flag] = elementsIn(extensionIn(extensions, BASIC_CONSTRAINTS));
    return {
      ...certificate,
      serial: field(0),
      issuer: field(2),
      subject: field(4),
      keyInfo: field(5),
      notAfter: endOfValidity(field(3)),
      isAuthority: flag?.tag === DER.boolean && flag.content[0] !== 0,
      extensions,
    };
  });
}

/** Returns Infinity for unreadable dates, which some factories write. */
export function endOfValidity(validity: Uint8Array): number {
  try {
    const times = new DerReader(validity, "certificate").enter(DER.sequence, "validity");
    times.any();
    return times.time();
  } catch (error) {
    if (error instanceof Refusal) return Infinity;
    throw error;
  }
}

/** Returns the content of an extension's value. */
export function extensionIn(extensions: BerElement | undefined, oid: Uint8Array): Uint8Array | undefined {
  for (const { content } of elementsIn(extensions?.content)) {
    const [type, second, value = second] = elementsIn(content);
    if (type && value && equalBytes(type.whole, oid)) return firstElement(value.content).content;
  }
  return undefined;
}

/**
 * Returns the certificate that a chain is about: its end entity, or else its first CA. PKCS#7 has no order, so there
 * the lowest CA counts as the first.
 * @throws Refusal `malformed` if that could be several
 */
export function leafAmong(objects: readonly FileObject[]): Outline | undefined {
  const all = distinctObjects(objects.filter(({ kind }) => kind === "certificate")).map(outlineOf);
  const hasIssued = ({ subject }: Outline): boolean =>
    all.some((other) => equalBytes(other.issuer, subject) && !equalBytes(other.subject, subject));
  const lowest = all.filter((one) => !hasIssued(one));
  const [[first], entities] = [all, lowest.filter(({ isAuthority }) => !isAuthority)];
  if (first === undefined || (!first.isPacked && (entities[0] ?? first) === first)) return first;
  const [leaf = first, other] = entities.length > 0 ? entities : lowest;
  if (other === undefined) return leaf;
  throw new Refusal("malformed", `it is ambiguous whether ${leaf.name} or ${other.name} is meant`, {
    advice: `Give a file with only that certificate and its CAs. ${UNPACK}`,
  });
}

export const UNPACK = "`openssl pkcs7 -print_certs -in FILE` unpacks PKCS#7, with `-inform DER` if it is binary.";

/**
 * Returns the serials on a CRL, as `serialName` writes them. Neither its signature nor its scope is checked, so the
 * result can only be a reason to refuse a certificate.
 * @throws Refusal `malformed`
 */
export function serialsOnCrl({ der, name }: FileObject): string[] {
  return readingObject(name, () => {
    const [, issuer, entries] = signedFields(der).filter(({ tag }) => tag === DER.sequence);
    const prefix = serialName({ issuer: issuer?.whole ?? new Uint8Array(), serial: new Uint8Array() });
    return [...elementsIn(entries?.content)].flatMap(({ content }) => {
      const [serial, , extensions] = elementsIn(content);
      return serial && extensionIn(extensions, REASON_CODE)?.[0] !== REMOVE_FROM_CRL
        ? prefix + serial.whole.join()
        : [];
    });
  });
}

export const serialName = ({ issuer, serial }: Pick<Outline, "issuer" | "serial">): string =>
  `${bytesToHex(sha256(issuer))} ${serial.join()}`;
