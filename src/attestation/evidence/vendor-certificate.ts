/**
 * Chains of certificates of hardware vendors (RFC 5280): finds them among other certificates, and verifies them.
 */
import { type X509Certificate, createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, DerReader, derOid, dottedOid, readSequence } from "../../base/encoding/der.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { EXTENDED_KEY_USAGE } from "../../base/encoding/x509/x509-extensions.js";
import { EXTENSION } from "../../base/encoding/x509/x509-frame.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { EvidenceError } from "./errors.js";
import { type VendorRoots, isValidAt } from "./evidence.js";
import {
  type VendorCertificate,
  isSelfIssued,
  keyOfCertificate,
  readVendorCertificate,
  signatureAlgorithm,
} from "./vendor-x509.js";

export { certificatesIn } from "./vendor-x509.js";

/** Maximum number of certificates from a machine to its vendor's root. The TPMs in Intel's processors have seven. */
export const MAXIMUM_CHAIN = 8;

/**
 * Extensions that may be critical. Alternative names, name constraints and certificate policies decide nothing here: no name of a
 * machine is trusted, and any policy is accepted, as by OpenSSL.
 */
const UNDERSTOOD = [
  EXTENSION.basicConstraints,
  EXTENSION.keyUsage,
  EXTENSION.nameConstraints,
  EXTENDED_KEY_USAGE,
  // Alternative names, distribution points of CRLs, and certificate policies.
  ...["2.5.29.17", "2.5.29.31", "2.5.29.32"].map(derOid),
];
/** tcg-kp-EKCertificate ("TCG EK Credential Profile", section 3.2). */
const ENDORSEMENT_PURPOSE = derOid("2.23.133.8.1");

export interface VendorChain {
  readonly leaf: VendorCertificate;
  /** The CA certificates, ordered from the leaf's issuer to the root. */
  readonly authorities: readonly VendorCertificate[];
  /** Name of the pinned root. */
  readonly root: string;
}

function expectUsable({ notBefore, notAfter, critical }: VendorCertificate, time: number, field: string): void {
  const unknown = critical.find((oid) => !UNDERSTOOD.some((known) => equalBytes(known, oid)));
  if (unknown !== undefined) {
    throw new Refusal("wrong-kind", `${field} has the unsupported critical extension ${dottedOid(unknown)}`, { field });
  }
  if (isValidAt(time, notBefore, notAfter)) return;
  const period = `is valid from ${when(notBefore)} to ${when(notAfter)}, not at ${when(time)}`;
  throw new EvidenceError("evidence-expired", field, period);
}

/**
 * Caches the SHA-256 of each certificate's verified issuer. Only CA certificates hit this cache, since vendor-x509.ts
 * reuses their objects. Storing the issuer object instead would keep its whole chain in memory.
 */
const verifiedIssuers = new WeakMap<X509Certificate, string>();

/**
 * Returns whether `issuer` has signed the certificate.
 * @throws EvidenceError `evidence-unsupported` for the algorithm or the issuer's key; Refusal `malformed`
 */
function hasSigned(issuer: VendorCertificate, { encoded, x509, algorithm }: VendorCertificate, field: string): boolean {
  // Check the algorithm first, because OpenSSL would also accept MD5.
  signatureAlgorithm(algorithm, field);
  // OpenSSL also accepts BER after the signed part, which anyone can alter. Require DER there.
  const outer = readSequence(encoded, field, "certificate");
  outer.any();
  if (!outer.skipIf(algorithm)) return false;
  outer.whole(DER.bitString);
  const hash = fingerprint(issuer.encoded);
  if (verifiedIssuers.get(x509) === hash) return true;
  const isSigned = x509.verify(keyOfCertificate(issuer, field));
  if (isSigned) verifiedIssuers.set(x509, hash);
  return isSigned;
}

const fingerprint = (encoded: Uint8Array = new Uint8Array()): string =>
  createHash("sha256").update(encoded).digest("hex");

/**
 * Verifies a chain, from the pinned root downwards, so that only certified keys are used.
 * @param chain DER, the leaf first and the root last
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
 */
export function verifyChain(
  chain: readonly Uint8Array[],
  { roots, time, field }: { readonly roots: VendorRoots; readonly time: number; readonly field: string },
): VendorChain {
  const root = roots.get(fingerprint(chain.at(-1)));
  if (root === undefined || chain.length < 2) {
    throw new EvidenceError("evidence-untrusted", field, "does not end with a pinned root certificate of the vendor");
  }
  if (chain.length > MAXIMUM_CHAIN) {
    throw new EvidenceError("evidence-untrusted", field, `has ${chain.length} certificates, above ${MAXIMUM_CHAIN}`);
  }
  const certificates = chain.map((encoded, position) => readVendorCertificate(encoded, `${field}[${position}]`));
  for (const [position, certificate] of certificates.entries())
    expectUsable(certificate, time, `${field}[${position}]`);
  for (let position = certificates.length - 2; position >= 0; position--) {
    const [certificate, issuer] = certificates.slice(position, position + 2) as [VendorCertificate, VendorCertificate];
    const name = `${field}[${position}]`;
    if (!issuer.isAuthority || issuer.pathLength < position || !certificate.x509.checkIssued(issuer.x509)) {
      throw new EvidenceError("evidence-untrusted", name, "was not issued by the next certificate of the chain");
    }
    if (!hasSigned(issuer, certificate, name)) {
      throw new EvidenceError("evidence-forged", name, "is not signed by its issuer");
    }
  }
  const [leaf, ...authorities] = certificates as [VendorCertificate, ...VendorCertificate[]];
  return { leaf, authorities, root };
}

/**
 * Returns the result of `run`, or undefined if it rejects its input as damaged or unsupported. This lets callers skip
 * an unusable extra certificate instead of failing.
 */
export function unlessRefused<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

/**
 * Builds the chain from `leaf` upwards, as far as `others` has issuers. Vendors reissue CA certificates under one name,
 * so an issuer is recognised by its signature. Among several, the first that is valid at `time` is chosen, or else the
 * first.
 * @param others in any order
 */
export function chainAbove(
  leaf: VendorCertificate,
  others: readonly VendorCertificate[],
  time?: number,
): readonly Uint8Array[] {
  const signs = (issuer: VendorCertificate, certificate: VendorCertificate): boolean =>
    unlessRefused(() => hasSigned(issuer, certificate, "certificate")) === true;
  const chain = [leaf];
  for (let last = leaf; chain.length < MAXIMUM_CHAIN && !(isSelfIssued(last) && signs(last, last));) {
    const below = last;
    const named = others.filter((one) => !chain.includes(one) && below.x509.checkIssued(one.x509));
    const signers = named.filter((one) => signs(one, below));
    const valid = signers.find((one) => time !== undefined && isValidAt(time, one.notBefore, one.notAfter));
    // If no certificate has signed the leaf, use the issuer that it names, so that verification reports a bad signature
    // instead of a missing issuer.
    const next = valid ?? signers[0] ?? (below === leaf ? named[0] : undefined);
    if (next === undefined) break;
    chain.push(next);
    last = next;
  }
  return chain.map(({ encoded }) => encoded);
}

/**
 * Returns the certificate of an endorsement key with those above it, as `chainAbove` does.
 * @param certificate DER, perhaps with padding, since the TPM reserves a fixed size
 * @param authorities in any order, with any to spare; some manufacturers publish them with padding too
 * @throws Refusal `malformed`
 */
export function endorsementChain(
  certificate: Uint8Array,
  authorities: readonly Uint8Array[],
  time?: number,
): readonly Uint8Array[] {
  const read = (padded: Uint8Array, field: string): VendorCertificate =>
    readVendorCertificate(new DerReader(padded, field).whole(DER.sequence), field);
  const others = authorities.flatMap((one) => unlessRefused(() => read(one, "authority")) ?? []);
  return chainAbove(read(certificate, "certificate"), others, time);
}

/** Checks the extended key usage. A missing extension is accepted, since some manufacturers omit it. */
function isForEndorsement({ extensions }: VendorCertificate): boolean {
  const value = extensions.get(bytesToHex(EXTENDED_KEY_USAGE));
  if (value === undefined) return true;
  const purposes = readSequence(value, "chain[0].extendedKeyUsage", "purposes");
  while (!purposes.done) if (equalBytes(purposes.whole(DER.oid), ENDORSEMENT_PURPOSE)) return true;
  return false;
}

/**
 * Verifies the certificate of a TPM's endorsement key up to the last certificate, which a policy names: there are too
 * many manufacturers to pin their roots. The extended key usage is checked, so that a TLS key certified by the same CA
 * cannot pass for a TPM's key.
 * @param chain DER, the endorsement key's first
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
 */
export function verifyEndorsementChain(chain: readonly Uint8Array[], time: number): VendorChain {
  const roots = new Map([[fingerprint(chain.at(-1)), "authority"]]);
  const verified = verifyChain(chain, { roots, time, field: "chain" });
  if (isForEndorsement(verified.leaf)) return verified;
  throw new EvidenceError("evidence-untrusted", "chain[0]", "is not a certificate for an endorsement key");
}
