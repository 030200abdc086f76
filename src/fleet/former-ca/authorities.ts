/** Reads the certificates and CRLs (RFC 5280, section 5) of a fleet's former CA. OpenSSL verifies their signatures. */
import { type KeyObject, X509Certificate, constants, verify } from "node:crypto";

import { bytesToNumberBE, hexToNumber } from "@noble/curves/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, DerReader, dottedOid, readSequence } from "../../base/encoding/der.js";
import { type PemBlock, parsePem } from "../../base/encoding/pem.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";

/** Size limit of the file, which has room for about a million revoked certificates. */
export const MAXIMUM_FORMER_CA_BYTES = 64 << 20;
/** Limit of its certificates and CRLs together. */
const MAXIMUM_BLOCKS = 64;
/** The extensions deltaCRLIndicator and issuingDistributionPoint, which some CAs fail to mark as critical. */
const LIMITING = ["2.5.29.27", "2.5.29.28"];
const HASHES = ["sha256", "sha384", "sha512"];
const PADDINGS = [constants.RSA_PKCS1_PADDING, constants.RSA_PKCS1_PSS_PADDING];

export interface FormerAuthority {
  readonly certificate: X509Certificate;
  /** The serials of each of its CRLs. */
  readonly crls: ReadonlySet<bigint>[];
}

export const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo) / 1000;

export function issuerOf(
  certificate: X509Certificate,
  authorities: readonly FormerAuthority[],
): FormerAuthority | undefined {
  return authorities.find(
    ({ certificate: issuer }) => certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey),
  );
}

export function isRevokedBy({ crls }: FormerAuthority, { serialNumber }: X509Certificate): boolean {
  const serial = hexToNumber(serialNumber.replace("-", "")) * (serialNumber.startsWith("-") ? -1n : 1n);
  return crls.some((serials) => serials.has(serial));
}

export function badFormerCa(problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(`the former CA's file cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-former-ca",
    advice,
  });
}

/**
 * @param text PEM, in any order
 * @param now seconds since 1970
 * @throws SwarmkeepError `bad-former-ca`
 */
export function readFormerAuthorities(text: string, now: number): FormerAuthority[] {
  const content = `Give the certificates of the issuing CAs and their current CRLs in PEM, at most ${MAXIMUM_BLOCKS} in all.`;
  const reading = <Value>(what: string, read: () => Value): Value => {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof Error) || (error instanceof SwarmkeepError && error.code === "bad-former-ca")) throw error;
      throw badFormerCa(`${what} is damaged: ${error.message}`, content);
    }
  };
  if (text.length > MAXIMUM_FORMER_CA_BYTES)
    throw badFormerCa(`it has more than ${MAXIMUM_FORMER_CA_BYTES} characters`, content);
  const blocks = reading("it", () => parsePem(text));
  if (blocks.length === 0 || blocks.length > MAXIMUM_BLOCKS)
    throw badFormerCa(`it has ${blocks.length} PEM blocks`, content);
  const named = blocks
    .filter(({ label }) => label !== "X509 CRL")
    .map(({ label, der, name }) => {
      if (label !== "CERTIFICATE") throw badFormerCa(`${name} is a ${quotedText(label)}`, content);
      const certificate = reading(name, () => new X509Certificate(der));
      if (!certificate.ca) throw badFormerCa(`${name} is not the certificate of a CA`, content);
      return { name, certificate, crls: [] as ReadonlySet<bigint>[] };
    });
  for (const block of blocks.filter(({ label }) => label === "X509 CRL"))
    reading(block.name, () => addCrl(block, named, now));
  for (const { name, certificate } of named) {
    const remove = "Remove it and its CRL from the file. The certificates that it has issued are then left out.";
    if (endOf(certificate) < now) throw badFormerCa(`${name} expired at ${when(endOf(certificate))}`, remove);
    const issuer = issuerOf(certificate, named);
    if (issuer !== undefined && isRevokedBy(issuer, certificate)) throw badFormerCa(`${name} is revoked`, remove);
  }
  return named;
}

/** Gives a CRL to each authority that it names, and whose key has signed it. Several CAs may share a key. */
function addCrl({ der, name }: PemBlock, authorities: readonly FormerAuthority[], now: number): void {
  const outer = readSequence(der, "CRL", "list");
  const signed = outer.whole(DER.sequence);
  outer.whole(DER.sequence);
  const signature = outer.bitString();
  const signers = authorities.filter(({ certificate }) => isSignedBy(certificate.publicKey, signed, signature));
  if (signers.length === 0) {
    throw badFormerCa(
      `${name} is a CRL that none of the file's certificates has signed with SHA-2 or Ed25519`,
      "Add the certificate of the CA that issued this CRL.",
    );
  }
  const fields = new DerReader(signed, "CRL").enter(DER.sequence, "content");
  if (fields.has(DER.integer)) fields.any();
  fields.whole(DER.sequence);
  const issuer = fields.whole(DER.sequence);
  fields.time();
  const again = "Export the CA's current, complete CRL.";
  // RFC 5280, 5.1.2.5, requires the field. Without it, a CRL of any age would pass.
  if (!fields.has(DER.utcTime) && !fields.has(DER.generalizedTime))
    throw badFormerCa(`${name} is a CRL without nextUpdate, so it may be outdated`, again);
  const nextUpdate = fields.time();
  if (nextUpdate < now) throw badFormerCa(`${name} is a CRL that expired at ${when(nextUpdate)}`, again);
  const serials = new Set<bigint>();
  if (fields.has(DER.sequence)) {
    for (const entries = fields.enter(DER.sequence, "entries"); !entries.done;) {
      const serial = entries.enter(DER.sequence, "entry").content(DER.integer);
      serials.add(BigInt.asIntN(8 * serial.length, bytesToNumberBE(serial)));
    }
  }
  const partial = fields.done ? undefined : limitingExtension(fields.enter(DER.context(0), "extensions"));
  if (partial !== undefined)
    throw badFormerCa(`${name} is a delta or partial CRL, with the extension ${partial}`, again);
  for (const { certificate, crls } of signers) if (equalBytes(subjectOf(certificate), issuer)) crls.push(serials);
}

function subjectOf({ raw }: X509Certificate): Uint8Array {
  const fields = readSequence(raw, "certificate", "certificate").enter(DER.sequence, "content");
  if (fields.has(DER.context(0))) fields.any();
  // The serial number, the algorithm, the issuer and the validity.
  for (let i = 0; i < 4; i++) fields.any();
  return fields.whole(DER.sequence);
}

/** Critical extensions limit a CRL to some certificates, or to the changes since another one. */
function limitingExtension(field: DerReader): string | undefined {
  for (const extensions = field.enter(DER.sequence, "list"); !extensions.done;) {
    const extension = extensions.enter(DER.sequence, "extension");
    const oid = dottedOid(extension.whole(DER.oid));
    if (extension.isTrue() || LIMITING.includes(oid)) return oid;
  }
  return undefined;
}

/** Tries each accepted scheme, which saves decoding the parameters of the one that the CRL names. */
function isSignedBy(key: KeyObject, signed: Uint8Array, signature: Uint8Array): boolean {
  const type = key.asymmetricKeyType;
  if (type === "ed25519") return verify(undefined, signed, key, signature);
  if (type === "ec") return HASHES.some((hash) => verify(hash, signed, key, signature));
  return (
    type === "rsa" &&
    HASHES.some((hash) => PADDINGS.some((padding) => verify(hash, signed, { key, padding }, signature)))
  );
}
