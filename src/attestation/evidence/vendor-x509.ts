/**
 * Reads certificates of hardware vendors as they are. OpenSSL parses them, compares names and verifies signatures; the strict
 * reader of the mesh's own profiles would refuse many. Only the fields that Node does not show are taken from the DER.
 */
import { type KeyObject, X509Certificate } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, DerReader, derOid, readSequence } from "../../base/encoding/der.js";
import { pem } from "../../base/encoding/pem.js";
import { malformed } from "../../base/encoding/refusal.js";
import { EXTENSION, MAXIMUM_X509_LENGTH } from "../../base/encoding/x509/x509-frame.js";
import { EvidenceError } from "./errors.js";
import { type Hash, type SignatureForm, supportedKey } from "./keys.js";
import { parseTime } from "../../base/statements/time.js";

export interface VendorCertificate {
  readonly encoded: Uint8Array;
  readonly x509: X509Certificate;
  /** Content of the INTEGER. */
  readonly serial: Uint8Array;
  /** AlgorithmIdentifier of the signature, names and SubjectPublicKeyInfo: DER. */
  readonly algorithm: Uint8Array;
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly key: Uint8Array;
  /** Seconds since 1970, both inclusive. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Whether it may sign certificates. */
  readonly isAuthority: boolean;
  /** Number of authorities allowed below it; Infinity if not limited. */
  readonly pathLength: number;
  /** Values of all extensions, by the hex of their DER object identifier. */
  readonly extensions: ReadonlyMap<string, Uint8Array>;
  /** The DER-encoded OIDs of the critical extensions. */
  readonly critical: readonly Uint8Array[];
}

export interface SignatureAlgorithm {
  readonly hash: Hash;
  readonly form: SignatureForm;
}

const key = (dotted: string): string => bytesToHex(derOid(dotted));
const RSASSA_PSS = key("1.2.840.113549.1.1.10");
/** Accepted signature algorithms. SHA-1 is included, because still valid TPM CAs of Infineon and Nuvoton use it. */
const ALGORITHMS = new Map<string, SignatureAlgorithm>([
  [key("1.2.840.10045.4.3.2"), { hash: "sha256", form: "der" }],
  [key("1.2.840.10045.4.3.3"), { hash: "sha384", form: "der" }],
  [key("1.2.840.10045.4.3.4"), { hash: "sha512", form: "der" }],
  [key("1.2.840.113549.1.1.5"), { hash: "sha1", form: "pkcs1" }],
  [key("1.2.840.113549.1.1.11"), { hash: "sha256", form: "pkcs1" }],
  [key("1.2.840.113549.1.1.12"), { hash: "sha384", form: "pkcs1" }],
  [key("1.2.840.113549.1.1.13"), { hash: "sha512", form: "pkcs1" }],
]);
const PSS_HASHES = new Map<string, Hash>([
  [key("2.16.840.1.101.3.4.2.1"), "sha256"],
  [key("2.16.840.1.101.3.4.2.2"), "sha384"],
  [key("2.16.840.1.101.3.4.2.3"), "sha512"],
]);

/**
 * Reads an AlgorithmIdentifier, with or without NULL parameters and the default values of RSASSA-PSS (RFC 4055, section 3.1).
 * @throws Refusal `malformed`; EvidenceError `evidence-unsupported`
 */
export function signatureAlgorithm(identifier: Uint8Array, field: string): SignatureAlgorithm {
  const reader = readSequence(identifier, field, "algorithm");
  const name = bytesToHex(reader.whole(DER.oid));
  const known = ALGORITHMS.get(name);
  if (known !== undefined) return known;
  const parameters = name === RSASSA_PSS ? reader.enter(DER.sequence, "parameters") : undefined;
  if (parameters?.has(DER.context(0)) === true) {
    const digest = parameters.enter(DER.context(0), "hash").enter(DER.sequence, "algorithm").whole(DER.oid);
    const hash = PSS_HASHES.get(bytesToHex(digest));
    if (hash !== undefined) return { hash, form: "pss" };
  }
  throw new EvidenceError("evidence-unsupported", field, "is signed with an algorithm that no vendor here uses");
}

/** Reads a time as seconds since 1970. Unlike RFC 5280, vendors use GeneralizedTime before 2050 too. */
export function readVendorTime(reader: DerReader): number {
  const isShort = reader.has(DER.utcTime);
  const text = String.fromCharCode(...reader.content(isShort ? DER.utcTime : DER.generalizedTime).subarray(0, 16));
  const century = isShort ? (text < "5" ? "20" : "19") : "";
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(century + text)?.slice(1) ?? [];
  const seconds = parseTime(`${parts.slice(0, 3).join("-")}T${parts.slice(3).join(":")}Z`);
  if (seconds === undefined) throw reader.problem(`has ${JSON.stringify(text)} instead of a time`);
  return seconds;
}

/** Reads an optional BOOLEAN by the rule of BER: any value but zero is true. */
const readFlag = (reader: DerReader): boolean => reader.has(DER.boolean) && reader.content(DER.boolean)[0] !== 0;

function readExtensions(tbs: DerReader): Pick<VendorCertificate, "extensions" | "critical"> {
  const [extensions, critical] = [new Map<string, Uint8Array>(), new Array<Uint8Array>()];
  // Unique identifiers may come first.
  while (!tbs.done && !tbs.has(DER.context(3))) tbs.any();
  if (tbs.done) return { extensions, critical };
  const items = tbs.enter(DER.context(3), "extensions").enter(DER.sequence, "list");
  while (!items.done) {
    const item = items.enter(DER.sequence, "extension");
    const oid = item.whole(DER.oid);
    if (extensions.has(bytesToHex(oid))) throw item.problem("appears twice");
    if (readFlag(item)) critical.push(oid);
    extensions.set(bytesToHex(oid), item.content(DER.octetString));
  }
  return { extensions, critical };
}

function pathLengthIn(constraints: Uint8Array | undefined, field: string): number {
  if (constraints === undefined) return Infinity;
  const reader = readSequence(constraints, field, "basicConstraints");
  readFlag(reader);
  return reader.done ? Infinity : reader.integer(4).reduce((value, byte) => 256 * value + byte, 0);
}

/**
 * Cache of parsed CA certificates, by PEM text. All machines of a vendor send the same few, and parsing one takes
 * longer than verifying a signature.
 */
const authorities = new BoundedMap<string, X509Certificate>(64);

/**
 * Parses the certificate as PEM. Given DER, Node would read a genuine PEM certificate that an attacker embedded in an
 * extension of a forged certificate.
 */
function parsedByOpenSsl(encoded: Uint8Array, field: string): X509Certificate {
  try {
    const text = pem("CERTIFICATE", encoded);
    const x509 = authorities.get(text) ?? new X509Certificate(text);
    if (x509.ca) authorities.set(text, x509);
    return x509;
  } catch {
    throw malformed(field, "is not an X.509 certificate");
  }
}

/** Reads one certificate that fills `encoded`, without verification. @throws Refusal `malformed` */
export function readVendorCertificate(encoded: Uint8Array, field: string): VendorCertificate {
  if (encoded.length > MAXIMUM_X509_LENGTH) {
    throw malformed(field, `has ${encoded.length} bytes, above the limit of ${MAXIMUM_X509_LENGTH}`);
  }
  const tbs = readSequence(encoded, field, "certificate").enter(DER.sequence, "tbs");
  if (tbs.has(DER.context(0))) tbs.any();
  const serial = tbs.content(DER.integer);
  const [algorithm, issuer] = [tbs.whole(DER.sequence), tbs.whole(DER.sequence)];
  const validity = tbs.enter(DER.sequence, "validity");
  const [notBefore, notAfter] = [readVendorTime(validity), readVendorTime(validity)];
  const [subject, info] = [tbs.whole(DER.sequence), tbs.whole(DER.sequence)];
  const { extensions, critical } = readExtensions(tbs);
  const pathLength = pathLengthIn(extensions.get(bytesToHex(EXTENSION.basicConstraints)), field);
  const x509 = parsedByOpenSsl(encoded, field);
  const fields = { serial, algorithm, issuer, subject, key: info, notBefore, notAfter, extensions, critical };
  return { encoded, x509, ...fields, isAuthority: x509.ca, pathLength };
}

/**
 * Returns the certificate's public key, if its type and size are supported.
 * @throws EvidenceError `evidence-unsupported`
 */
export function keyOfCertificate({ x509 }: VendorCertificate, field: string): KeyObject {
  return supportedKey(() => x509.publicKey, field);
}

/** Returns whether the certificate names itself as its issuer. */
export const isSelfIssued = ({ issuer, subject }: VendorCertificate): boolean => equalBytes(issuer, subject);

/** Splits certificates that follow each other, as in a TPM's memory, and drops the padding after them. @throws Refusal `malformed` */
export function certificatesIn(joined: Uint8Array): readonly Uint8Array[] {
  const reader = new DerReader(joined, "certificates");
  const certificates: Uint8Array[] = [];
  while (reader.has(DER.sequence)) certificates.push(reader.whole(DER.sequence));
  return certificates;
}
