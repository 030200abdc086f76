/**
 * X.509 certificates that the committee issues for TLS: for devices, with the same fields as the compact form, and for
 * members (docs/protocol/certificates.md, section 2.2). Every signer builds the bytes itself; a reader parses a
 * device's certificate (docs/protocol/verification.md, section 7). A member's has one form, which a reader builds again.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import { addressBytes, addressText } from "../../../base/encoding/ip-address.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../../base/statements/cose.js";
import { isScope } from "../../../base/statements/scope.js";
import { TAG } from "../../../base/statements/tags.js";
import { MAXIMUM_OWN_NAMES, NAME_SUFFIX, X509_OID } from "../../../base/statements/x509.js";
import { type CertificateTrust, type CertificateFields, checkTrustEnd, checkValidity } from "../certificate.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { DER, type DerReader, der, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { type GenerationTrust, keysOf } from "../../../committee/core/succession.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  decodeX509Certificate,
  distinguishedName,
  extension,
} from "../../../base/encoding/x509/x509.js";
import { type MeshAuthority, authorityName, checkSignedBySwarm } from "./x509-authority.js";
import {
  type AlternativeNames,
  AUTHORITY_KEY_IDENTIFIER,
  CRL_DISTRIBUTION_POINTS,
  SUBJECT_ALT_NAME,
  derNumber,
  readAlternativeNames,
  readDistributionPoint,
  readNumber,
  subjectAltName,
} from "../../../base/encoding/x509/x509-extensions.js";
import { type DeviceProfile, PROFILES, isSameProfile } from "../profiles/profile.js";
import { subjectPart } from "../profiles/subject-attributes.js";
import { checkEndEntity, checkFurtherUri, readDeviceSubject } from "./device-rules.js";
import { encodedParts, leafToSign } from "./x509-leaf-frame.js";
import {
  deviceName,
  deviceNames,
  deviceUri,
  isDnsName,
  isWithin,
  memberName,
  memberUri,
  meshLabel,
  meshName,
} from "../../../base/encoding/x509/x509-names.js";
import type { MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { clockTime } from "../../../base/statements/verifier-time.js";

const DEVICE = derOid(X509_OID.device);
const MEMBER = derOid(X509_OID.member);

// ---- Devices -------------------------------------------------------------------------------------------------------

/** The fields of the compact form, with any key that EST certifies. */
export interface LeafFields extends Omit<CertificateFields, "key"> {
  readonly key: CertifiedKey;
  /** DNS names outside the mesh's domain and the text of an IP address, strictly ascending. The signers decide whether the device has them. */
  readonly ownNames?: readonly string[];
  /** The subject's serialNumber attribute, as registered by the registrar. */
  readonly serialNumber?: string | undefined;
  /** The common name that the registrar has chosen; by default the subject has the device's first DNS name. */
  readonly commonName?: string | undefined;
}

/** Leaves room within `MAXIMUM_X509_LENGTH` for the signature, and for what a twin adds. */
const MAXIMUM_TBS_WITH_PROFILE = MAXIMUM_X509_LENGTH - 400;

/** Separates additional names into those in the domain of meshes and own names. */
export function splitNames(names: readonly string[]): { requested: string[]; ownNames: string[] } {
  const isInternal = (name: string): boolean => isWithin(name, NAME_SUFFIX);
  return { requested: names.filter(isInternal), ownNames: names.filter((name) => !isInternal(name)) };
}

/**
 * The TBSCertificate of a device.
 * @param requested additional names, strictly ascending
 * @param profile the usages and further names
 * @throws Refusal `name-not-allowed`; `malformed` if the key is not a point of its curve
 * @example
 * ```ts
 * const tbs = deviceCertificateToSign(fields, [], meshAuthority(facts));
 * verifyDeviceCertificate(signedBySwarm(tbs, signByGroup(tbs)), trust, now, checks.device).index; // => fields.index
 * ```
 */
export function deviceCertificateToSign(
  fields: LeafFields,
  requested: readonly string[],
  authority: MeshAuthority,
  profile: DeviceProfile = PROFILES.peer,
): Uint8Array {
  const { serial, notBefore, expires, key, scope, generation, index, deviceClass, serialNumber } = fields;
  const { label } = authority;
  const own = derSequence(
    derNumber(generation),
    derNumber(index),
    derNumber(deviceClass),
    der(DER.utf8String, utf8ToBytes(scope)),
  );
  const identity = namesOfDevice(fields, requested, label);
  const names = { ...identity, uri: [...identity.uri, ...profile.uris.map(({ value }) => value)] };
  const subject = distinguishedName(
    fields.commonName ?? deviceName(label, index),
    { organization: meshName(label), unit: scope, serialNumber },
    profile.subject.map(({ attribute, value }) => subjectPart(attribute, value)),
  );
  const leaf = { serial, subject, notBefore, expires, key, names, own: extension(DEVICE, false, own), usages: profile };
  const tbs = buildable(() => leafToSign(leaf, authority), key);
  if (tbs.length <= MAXIMUM_TBS_WITH_PROFILE || isSameProfile(profile, PROFILES.peer)) return tbs;
  throw new Refusal(
    "name-not-allowed",
    `with its names and its fleet's profile, the certificate has ${tbs.length} bytes, more than ${MAXIMUM_TBS_WITH_PROFILE}`,
    { field: "names", advice: "Request fewer or shorter names, or shorten the profile." },
  );
}

/** Returns the names that identify a device, in their order. @throws Refusal `name-not-allowed` */
function namesOfDevice(
  { index, scope, ownNames = [] }: Pick<LeafFields, "index" | "scope" | "ownNames">,
  requested: readonly string[],
  label: string,
): AlternativeNames {
  const hosts = ownNames.filter((name) => addressBytes(name) === undefined);
  const ip = ownNames.flatMap((name) => addressBytes(name) ?? []);
  const isAscending = ownNames.every((name, i) => (ownNames[i - 1] ?? "") < name);
  if (!isAscending || !hosts.every(isDnsName) || hosts.length > MAXIMUM_OWN_NAMES || ip.length > 1) {
    const limit = `outside ${NAME_SUFFIX} a device has up to ${MAXIMUM_OWN_NAMES} DNS names and one address, ascending`;
    throw new Refusal("name-not-allowed", `${limit}, not ${ownNames.join(", ").slice(0, 200)}`, { field: "names" });
  }
  return { dns: [...deviceNames(label, index, scope, requested), ...hosts], ip, uri: [deviceUri(label, index, scope)] };
}

/** A decoded device certificate. */
export interface DeviceCertificate extends LeafFields {
  readonly x509: X509Certificate;
  /** All DNS names. */
  readonly names: readonly string[];
  readonly authority: MeshAuthority;
}

/**
 * Decodes a device's certificate without verification. @throws Refusal `malformed`, `wrong-kind` or `name-not-allowed`
 * @example
 * ```ts
 * decodeDeviceCertificate(deviceCertificate).scope; // => "geo:u33db"
 * ```
 */
export function decodeDeviceCertificate(encoded: Uint8Array): DeviceCertificate {
  const field = "certificate";
  const x509 = decodeX509Certificate(encoded, field);
  const own = ownExtension(x509, DEVICE, "device", field);
  const [generation, index, deviceClass] = [readNumber(own), readNumber(own), readNumber(own)];
  const scope = readScope(own);
  own.end();
  if (deviceClass > 0xff) throw malformed(`${field}.class`, `${deviceClass} is above 255`);
  if (scope === "") throw own.problem("has an empty scope");
  if (x509.issuerKeyType !== KEY_TYPE.ed25519) {
    throw malformed(`${field}.issuer`, "is not Ed25519: in place of a twin, give the device's Ed25519 certificate");
  }
  checkEndEntity(x509);
  const { authority, names } = surroundings(x509, field);
  const { label } = authority;
  if (!equalBytes(x509.issuer, authorityName(label))) {
    throw malformed(`${field}.issuer`, "is not the Ed25519 group key of a mesh");
  }
  // Revocation lists and records know a certificate by these 16 bytes.
  if (x509.serial.length > 16) throw malformed(`${field}.serial`, `has ${x509.serial.length} bytes, more than 16`);

  const { requested, ownNames: hosts } = splitNames(names.dns.slice(2));
  const ownNames = [...hosts, ...names.ip.map(addressText)].sort();
  const expected = namesOfDevice({ index, scope, ownNames }, requested, label);
  const [uri, ...further] = names.uri;
  // A twin's original is rebuilt with the names in this encoding.
  const isCanonical = equalBytes(
    encodedParts(x509).extensions.get(bytesToHex(SUBJECT_ALT_NAME)) as Uint8Array,
    subjectAltName(names),
  );
  if (names.dns.join(" ") !== expected.dns.join(" ") || uri !== expected.uri[0] || !isCanonical) {
    throw malformed(`${field}.names`, `are not those of device ${index} in ${scope}, in their order`);
  }
  further.forEach(checkFurtherUri);
  const named = { ...readDeviceSubject(x509, label, index, scope), ...(ownNames.length > 0 && { ownNames }) };
  return { ...common(x509), scope, generation, index, deviceClass, ...named, x509, names: names.dns, authority };
}

/** Whether a certificate claims to be a device's, by either issuer. Verifies nothing. @throws Refusal `malformed` */
export function hasDeviceExtension(encoded: Uint8Array): boolean {
  return decodeX509Certificate(encoded, "certificate").extensions.has(bytesToHex(DEVICE));
}

/** Data of a mesh that is needed to verify its TLS certificates; a verified trust bundle contains it. */
export interface X509Trust extends GenerationTrust {
  readonly meshId: Uint8Array;
}

/**
 * Decodes a device's certificate and verifies mesh, generation, validity and signature. The caller has to check
 * revocation, and possession of the key, which TLS proves.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal
 * @example
 * ```ts
 * verifyDeviceCertificate(deviceCertificate, trust, now, checks.device).scope; // => "geo:u33db"
 * ```
 */
export function verifyDeviceCertificate(
  encoded: Uint8Array,
  trust: X509Trust & Pick<CertificateTrust, "validity">,
  now: number | undefined,
  signatures: DeviceSignatures,
): DeviceCertificate {
  const time = clockTime(now);
  checkTrustEnd(trust, time);
  return trusted(decodeDeviceCertificate(encoded), trust, time, signatures);
}

// ---- Members -------------------------------------------------------------------------------------------------------

export interface MemberFields {
  /** 20 bytes. */
  readonly account: Uint8Array;
  readonly generation: number;
  /** The validator's registered scope; may be empty. */
  readonly scope: string;
  /** 16 bytes; see `memberSerial`. */
  readonly serial: Uint8Array;
  readonly notBefore: number;
  readonly expires: number;
  /** P-256: the registered TLS key. */
  readonly key: CertifiedKey;
  /** The host of the member's endpoint, if the CA's name constraints permit that host. */
  readonly hosts: MemberHosts;
}

/**
 * Serial, determined by member, period and number. 16 bytes.
 * @example
 * ```ts
 * memberSerial(meshId, account, 20833, 0).length; // => 16
 * ```
 */
export function memberSerial(meshId: Uint8Array, account: Uint8Array, period: number, k: number): Uint8Array {
  const tag = utf8ToBytes(TAG.memberSerial);
  return sha256(concatBytes(tag, meshId, account, toBytes(period, 8), toBytes(k, 4))).slice(0, 16);
}

/**
 * The TBSCertificate of a member. @throws Refusal `malformed` if the key is not a point of its curve
 * @example
 * ```ts
 * const tbs = memberCertificateToSign(member, meshAuthority(facts));
 * verifyMemberCertificate(signedBySwarm(tbs, signByGroup(tbs)), trust, now, checks.device).account; // => member.account
 * ```
 */
export function memberCertificateToSign(fields: MemberFields, authority: MeshAuthority): Uint8Array {
  const { account, generation, scope, serial, notBefore, expires, key, hosts } = fields;
  const { label } = authority;
  const own = derSequence(
    derNumber(generation),
    der(DER.octetString, account),
    der(DER.utf8String, utf8ToBytes(scope)),
  );
  const name = memberName(label, account);
  const names = { dns: [name, ...hosts.dns], ip: hosts.ip, uri: [memberUri(label, account)] };
  const subject = distinguishedName(toHex0x(account), { organization: meshName(label), unit: "validator" });
  const leaf = { serial, subject, notBefore, expires, key, names, own: extension(MEMBER, false, own) };
  return buildable(() => leafToSign({ ...leaf, usages: PROFILES.peer }, authority), key);
}

/**
 * Whether a certificate has the extension of a member; nothing is verified.
 * @example
 * ```ts
 * isMemberCertificate(decodeX509Certificate(memberCertificate, "certificate")); // => true
 * ```
 */
export function isMemberCertificate({ extensions }: X509Certificate): boolean {
  return extensions.has(bytesToHex(MEMBER));
}

export interface MemberCertificate extends MemberFields {
  readonly x509: X509Certificate;
  readonly authority: MeshAuthority;
}

/**
 * Decodes a member's certificate without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeMemberCertificate(memberCertificate).account; // => member.account
 * ```
 */
export function decodeMemberCertificate(encoded: Uint8Array): MemberCertificate {
  const field = "certificate";
  const x509 = decodeX509Certificate(encoded, field);
  const own = ownExtension(x509, MEMBER, "member", field);
  const generation = readNumber(own);
  const account = own.content(DER.octetString);
  if (account.length !== 20) throw own.problem(`has an account of ${account.length} bytes`);
  const scope = own.has(DER.utf8String) ? readScope(own) : "";
  own.end();
  const { authority, names } = surroundings(x509, field);
  const [, ...dns] = names.dns;
  const fields = { ...common(x509), account, generation, scope, hosts: { dns, ip: names.ip } };
  if (!equalBytes(x509.tbs, memberCertificateToSign(fields, authority))) {
    throw malformed(field, "is not in the required encoding");
  }
  return { ...fields, x509, authority };
}

/**
 * Decodes a member's certificate and verifies its mesh, generation, validity and signature.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal
 * @example
 * ```ts
 * verifyMemberCertificate(memberCertificate, trust, now, checks.device).scope; // => "geo:u33"
 * ```
 */
export function verifyMemberCertificate(
  encoded: Uint8Array,
  trust: X509Trust & Pick<CertificateTrust, "validity">,
  now: number | undefined,
  signatures: DeviceSignatures,
): MemberCertificate {
  const time = clockTime(now);
  checkTrustEnd(trust, time);
  return trusted(decodeMemberCertificate(encoded), trust, time, signatures);
}

// ---- Both ----------------------------------------------------------------------------------------------------------

/**
 * Returns the decoded certificate if mesh, generation, validity and signature are correct.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal
 * @example
 * ```ts
 * trusted(decodeDeviceCertificate(deviceCertificate), trust, now, checks.device).index; // => fields.index
 * ```
 */
export function trusted<Certificate extends DeviceCertificate | MemberCertificate>(
  certificate: Certificate,
  trust: X509Trust,
  now: number | undefined,
  signatures: DeviceSignatures,
): Certificate {
  const time = clockTime(now);
  const { x509, authority, generation } = certificate;
  if (authority.label !== meshLabel(trust.meshId)) {
    throw new Refusal("wrong-mesh", `the certificate belongs to mesh ${authority.label}`, {
      field: "certificate.issuer",
    });
  }
  const keys = keysOf(generation, trust, time);
  checkValidity(certificate, time);
  checkSignedBySwarm(x509, keys.ed25519, signatures, "certificate");
  return certificate;
}

/** Converts the error for a key that is not a point of its curve. */
function buildable(build: () => Uint8Array, key: CertifiedKey): Uint8Array {
  try {
    return build();
  } catch (cause) {
    if (cause instanceof Refusal || key.type !== KEY_TYPE.p256) throw cause;
    throw malformed("key", "is not a point of P-256", cause);
  }
}

/** Returns a reader of Swarmkeep's extension. @throws Refusal `malformed` or `wrong-kind` */
export function ownExtension(x509: X509Certificate, oid: Uint8Array, what: string, field: string): DerReader {
  const value = x509.extensions.get(bytesToHex(oid));
  if (value === undefined) {
    throw new Refusal("wrong-kind", `${field}: lacks the extension of a Swarmkeep ${what}`, { field });
  }
  return readSequence(value, field, what);
}

/** Reads a scope, which may be empty, from a DER UTF8String. @throws Refusal `malformed` */
export function readScope(own: DerReader): string {
  const scope = String.fromCharCode(...own.content(DER.utf8String));
  if (scope !== "" && !isScope(scope)) throw own.problem("has an invalid scope");
  return scope;
}

/** Reads the authority and the names of a leaf. @throws Refusal `malformed` */
export function surroundings(
  x509: X509Certificate,
  field: string,
): { readonly authority: MeshAuthority; readonly names: AlternativeNames } {
  const value = (oid: Uint8Array): Uint8Array | undefined => x509.extensions.get(bytesToHex(oid));
  const names = readAlternativeNames(value(SUBJECT_ALT_NAME) ?? new Uint8Array(), `${field}.names`);
  // Read the mesh label from the issuer's name, since a server may have no name in the mesh's domain.
  const label = /Swarmkeep mesh ([0-9a-f]{8})/.exec(String.fromCharCode(...x509.issuer))?.[1];
  if (label === undefined) throw malformed(`${field}.issuer`, "is not the name of a mesh");
  const identifier = readSequence(value(AUTHORITY_KEY_IDENTIFIER) ?? new Uint8Array(), field, "authority");
  const keyId = identifier.content(0x80);
  identifier.end();
  const point = value(CRL_DISTRIBUTION_POINTS);
  const crlUrl = point === undefined ? undefined : readDistributionPoint(point, `${field}.crl`);
  return { authority: { label, keyId, crlUrl }, names };
}

/** Fields that all leaves have, in the terms of the compact form. */
function common({ serial, notBefore, notAfter, key }: X509Certificate) {
  const padded = new Uint8Array(16);
  if (serial.length <= 16) padded.set(serial, 16 - serial.length);
  return { serial: padded, notBefore: notBefore + CLOCK_SKEW_SECONDS, expires: notAfter + 1, key };
}
