/**
 * Certificates and revocation lists of hardware vendors (RFC 5280), up to a pinned root. They use keys that the mesh itself
 * does not: RSA-PSS and P-384.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { DER, DerReader, der, derInteger, derOid, derSequence, readSequence } from "../../base/encoding/der.js";
import { malformed } from "../../base/encoding/refusal.js";
import { EXTENDED_KEY_USAGE } from "../../base/encoding/x509/x509-extensions.js";
import { type X509Frame, type X509Profile, readX509 } from "../../base/encoding/x509/x509-frame.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { when } from "../../base/statements/time.js";
import { EvidenceError } from "./errors.js";
import { type VendorRoots, isValidAt } from "./evidence.js";
import { type Hash, type SignatureForm, isSignedBy, keyOfInfo } from "./keys.js";

/** Maximum number of certificates from a machine to its vendor's root. */
export const MAXIMUM_CHAIN = 6;
/** Maximum length of a revocation list in bytes. */
export const MAXIMUM_VENDOR_CRL = 1 << 18;

interface Algorithm {
  readonly hash: Hash;
  readonly form: SignatureForm;
}

const NULL = Uint8Array.of(0x05, 0x00);
const SHA384 = derSequence(derOid("2.16.840.1.101.3.4.2.2"), NULL);
/** RSASSA-PSS with SHA-384 as AMD encodes it: with the default value of the trailer, which DER would omit. */
const PSS_SHA384 = derSequence(
  derOid("1.2.840.113549.1.1.10"),
  derSequence(
    der(DER.context(0), SHA384),
    der(DER.context(1), derSequence(derOid("1.2.840.113549.1.1.8"), SHA384)),
    der(DER.context(2), derInteger(Uint8Array.of(48))),
    der(DER.context(3), derInteger(Uint8Array.of(1))),
  ),
);
const ALGORITHMS: readonly (readonly [encoded: Uint8Array, algorithm: Algorithm])[] = [
  [derSequence(derOid("1.2.840.10045.4.3.2")), { hash: "sha256", form: "der" }],
  [derSequence(derOid("1.2.840.10045.4.3.3")), { hash: "sha384", form: "der" }],
  [PSS_SHA384, { hash: "sha384", form: "pss" }],
];

/** With RSASSA-PKCS1-v1_5, which only manufacturers of TPMs use. */
const OF_TPMS: typeof ALGORITHMS = [
  ...ALGORITHMS,
  [derSequence(derOid("1.2.840.113549.1.1.11"), NULL), { hash: "sha256", form: "pkcs1" }],
  [derSequence(derOid("1.2.840.113549.1.1.12"), NULL), { hash: "sha384", form: "pkcs1" }],
];

function readAlgorithm(reader: DerReader, algorithms = ALGORITHMS): Algorithm {
  const found = algorithms.find(([encoded]) => reader.skipIf(encoded));
  if (found !== undefined) return found[1];
  throw new EvidenceError(
    "evidence-unsupported",
    "certificate",
    "is signed with an algorithm that no vendor here uses",
  );
}

const PROFILE: X509Profile<Algorithm, Uint8Array> = {
  readAlgorithm,
  readKey: (reader) => reader.whole(DER.sequence),
  readSignature: (_, reader) => reader.bitString(),
};

/**
 * Certificates of endorsement keys ("TCG EK Credential Profile", section 3.2). Their critical names describe the TPM's model, and
 * their critical purpose is that of endorsement keys.
 */
const ENDORSEMENT_PROFILE: typeof PROFILE = {
  ...PROFILE,
  readAlgorithm: (reader) => readAlgorithm(reader, OF_TPMS),
  irrelevant: [derOid("2.5.29.17"), EXTENDED_KEY_USAGE],
};
/** tcg-kp-EKCertificate. */
const ENDORSEMENT_PURPOSE = derOid("2.23.133.8.1");

/** `key` is the SubjectPublicKeyInfo. */
export type VendorCertificate = X509Frame<Algorithm, Uint8Array>;

/** A signed certificate or revocation list. */
type Signed = Pick<VendorCertificate, "tbs" | "signature" | "algorithm">;

function expectSignedBy({ tbs, signature, algorithm }: Signed, issuer: VendorCertificate, field: string): void {
  if (isSignedBy(keyOfInfo(issuer.key, field), algorithm, tbs, signature)) return;
  throw new EvidenceError("evidence-forged", field, "is not signed by its issuer");
}

/**
 * Sorts certificates from the leaf to the root by their names, since tools write one file for each. Verifies nothing.
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError `evidence-unsupported`
 */
export function sortChain(certificates: readonly Uint8Array[]): readonly Uint8Array[] {
  const left = certificates.map((encoded, position) => readX509(encoded, `certificates[${position}]`, PROFILE));
  const sorted: VendorCertificate[] = [];
  let next = left.findIndex(({ issuer, subject }) => equalBytes(issuer, subject));
  while (next >= 0) {
    const [found] = left.splice(next, 1) as [VendorCertificate];
    sorted.unshift(found);
    next = left.findIndex(({ issuer }) => equalBytes(issuer, found.subject));
  }
  return [...left, ...sorted].map(({ encoded }) => encoded);
}

export interface VendorChain {
  readonly leaf: VendorCertificate;
  /** From the leaf's issuer to the root. */
  readonly authorities: readonly VendorCertificate[];
  /** Name of the pinned root. */
  readonly root: string;
}

/**
 * Verifies a chain, from the pinned root downwards, so that only certified keys are used.
 * @param chain DER, the leaf first and the root last
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
 */
export function verifyChain(
  chain: readonly Uint8Array[],
  { roots, time, field }: { readonly roots: VendorRoots; readonly time: number; readonly field: string },
  profile = PROFILE,
): VendorChain {
  const last = chain.at(-1) ?? new Uint8Array();
  const root = roots.get(createHash("sha256").update(last).digest("hex"));
  if (root === undefined || chain.length < 2) {
    throw new EvidenceError("evidence-untrusted", field, "does not end with a pinned root certificate of the vendor");
  }
  const certificates = chain.map((encoded, position) => readX509(encoded, `${field}[${position}]`, profile));
  for (const [position, { notBefore, notAfter }] of certificates.entries()) {
    if (isValidAt(time, notBefore, notAfter)) continue;
    const period = `is valid from ${when(notBefore)} to ${when(notAfter)}, not at ${when(time)}`;
    throw new EvidenceError("evidence-expired", `${field}[${position}]`, period);
  }
  for (let position = certificates.length - 2; position >= 0; position--) {
    const [certificate, issuer] = certificates.slice(position, position + 2) as [VendorCertificate, VendorCertificate];
    const name = `${field}[${position}]`;
    if (!issuer.isAuthority || issuer.pathLength < position || !equalBytes(certificate.issuer, issuer.subject)) {
      throw new EvidenceError("evidence-untrusted", name, "was not issued by the next certificate of the chain");
    }
    expectSignedBy(certificate, issuer, name);
  }
  const [leaf, ...authorities] = certificates as [VendorCertificate, ...VendorCertificate[]];
  return { leaf, authorities, root };
}

/**
 * Returns the certificate of an endorsement key with those above it, as far as they are there. Verifies nothing.
 * @param certificate DER, perhaps with padding, since the TPM reserves a fixed size
 * @param authorities in any order
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError `evidence-unsupported`
 */
export function endorsementChain(certificate: Uint8Array, authorities: readonly Uint8Array[]): readonly Uint8Array[] {
  const read = (encoded: Uint8Array, name: string): VendorCertificate => readX509(encoded, name, ENDORSEMENT_PROFILE);
  const left = authorities.map((encoded, position) => read(encoded, `authorities[${position}]`));
  const chain = [read(new DerReader(certificate, "certificate").whole(DER.sequence), "certificate")];
  for (;;) {
    const next = left.findIndex(({ subject }) => equalBytes(subject, (chain.at(-1) as VendorCertificate).issuer));
    if (next < 0) return chain.map(({ encoded }) => encoded);
    chain.push(...left.splice(next, 1));
  }
}

/** Some manufacturers state no purpose. */
function isForEndorsement({ extensions }: VendorCertificate): boolean {
  const value = extensions.get(bytesToHex(EXTENDED_KEY_USAGE));
  if (value === undefined) return true;
  const purposes = readSequence(value, "chain[0].extendedKeyUsage", "purposes");
  while (!purposes.done) if (equalBytes(purposes.whole(DER.oid), ENDORSEMENT_PURPOSE)) return true;
  return false;
}

/**
 * Verifies the certificate of a TPM's endorsement key up to the last certificate, which a policy names: there are too many
 * manufacturers to pin their roots. Prevents: a key outside any TPM that the same authority has certified for TLS.
 * @param chain DER, the endorsement key's first
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
 */
export function verifyEndorsementChain(chain: readonly Uint8Array[], time: number): VendorChain {
  const last = createHash("sha256")
    .update(chain.at(-1) ?? new Uint8Array())
    .digest("hex");
  const roots = new Map([[last, "authority"]]);
  const verified = verifyChain(chain, { roots, time, field: "chain" }, ENDORSEMENT_PROFILE);
  if (isForEndorsement(verified.leaf)) return verified;
  throw new EvidenceError("evidence-untrusted", "chain[0]", "is not a certificate for an endorsement key");
}

/** Returns whether this is a revocation list, which unlike a certificate begins with its version as a plain number. DER. */
export function isRevocationList(encoded: Uint8Array): boolean {
  return new DerReader(encoded, "file").enter(DER.sequence, "object").enter(DER.sequence, "tbs").has(DER.integer);
}

function listIssuer(encoded: Uint8Array, field: string): Uint8Array {
  const tbs = readSequence(encoded, field, "list").enter(DER.sequence, "tbs");
  if (!tbs.skipIf(VERSION_2)) throw tbs.problem("does not have version 2");
  tbs.whole(DER.sequence);
  return tbs.whole(DER.sequence);
}

/**
 * Checks the certificate of a chain that the issuer of the list has issued.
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

/** Length of the longest serial (RFC 5280, section 4.1.2.2). */
const MAXIMUM_SERIAL = 20;
const VERSION_2 = derInteger(Uint8Array.of(1));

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
  const algorithm = readAlgorithm(new DerReader(identifier, field));
  const name = reader.whole(DER.sequence);
  if (!list.skipIf(identifier)) throw list.problem("names two different signature algorithms");
  const signature = list.bitString();
  list.end();
  if (!equalBytes(name, issuer.subject)) {
    throw new EvidenceError("evidence-untrusted", field, "is the revocation list of another authority");
  }
  expectSignedBy({ tbs, signature, algorithm }, issuer, field);
  const [thisUpdate, nextUpdate] = [reader.time(), reader.time()];
  if (!isValidAt(time, thisUpdate, nextUpdate)) {
    const period = `is valid from ${when(thisUpdate)} to ${when(nextUpdate)}, not at ${when(time)}`;
    throw new EvidenceError("evidence-expired", field, period);
  }
  const revoked = reader.has(DER.sequence)
    ? reader.enter(DER.sequence, "entries")
    : new DerReader(new Uint8Array(), field);
  const own = new Uint8Array(MAXIMUM_SERIAL);
  own.set(certificate.serial, MAXIMUM_SERIAL - certificate.serial.length);
  while (!revoked.done) {
    if (!equalBytes(revoked.enter(DER.sequence, "entry").integer(MAXIMUM_SERIAL), own)) continue;
    throw new EvidenceError("evidence-revoked", field, "lists a certificate of this machine");
  }
}
