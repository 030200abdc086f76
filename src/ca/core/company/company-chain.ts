/**
 * The company chain (docs/protocol/root.md, section 6): a company's certificates for the mesh's root key, and the links
 * from there to the mesh's roots. The root in force signs it. Validators and devices only pass its certificates on to
 * other TLS software, and never trust them.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Signer } from "../../../base/encoding/cose.js";
import { normalizeP256Signature } from "../../../base/encoding/public-key-info.js";
import { bytes, list, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  decodeX509Certificate,
  isIssuedBy,
} from "../../../base/encoding/x509/x509.js";
import { nameText } from "../../../base/encoding/x509/x509-directory-names.js";
import { TAG } from "../../../base/statements/tags.js";
import { type ChainTrust, type DocumentKind, underAnyRoot } from "../roots/document-kinds.js";
import { type RootCrl, verifyRootCrl } from "../roots/root-crl.js";
import { hasSameKey } from "../roots/root-steps.js";
import {
  type CompanyCertificate,
  MAXIMUM_COMPANY_CERTIFICATES,
  isSelfIssued,
  isSignedBy,
  readCompanyCertificate,
  verifyCompanyPath,
} from "./company-path.js";

export const COMPANY_PATH = {
  /** GET: the newest company chain. POST: a company chain; the answer is the newest. */
  chain: "/v1/company-chain",
  /** GET: the replaced versions. */
  history: "/v1/company-history",
  /** The CRL that covers the links, DER. */
  crl: "/crl/mesh-company.crl",
} as const;

/** Both roots, and during an overlap the two that they have replaced. */
const MAXIMUM_LINKS = 4;
export const MAXIMUM_COMPANY_CHAIN_LENGTH = 32_768;

export interface CompanyChainFields {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** The version, starting at 1. */
  readonly sequence: number;
  /** When it was signed, in seconds since 1970. */
  readonly time: number;
  /** From the certificate of a root key of the mesh to the company's root. Empty once the chain is removed. */
  readonly path: readonly CompanyCertificate[];
  /** The mesh's roots with their own names and keys, issued under the first certificate of `path`. */
  readonly links: readonly X509Certificate[];
  /** The empty CRL of that certificate, for software that requires one from every CA. */
  readonly crl: RootCrl | undefined;
}

export interface CompanyChain extends CompanyChainFields {
  readonly encoded: Uint8Array;
}

/** Returns the last second in which a link leads to the company's root; Infinity once the chain is removed. */
export function companyEnd({ path, links }: Pick<CompanyChain, "path" | "links">): number {
  if (path.length === 0) return Infinity;
  return Math.min(...path.map(({ notAfter }) => notAfter), Math.max(...links.map(({ notAfter }) => notAfter)));
}

/** Returns whether a root of the mesh has a link. */
export function isLinked({ links }: Pick<CompanyChain, "links">, root: X509Certificate): boolean {
  return links.some((link) => hasSameKey(link, root) && equalBytes(link.subject, root.subject));
}

/**
 * Returns the certificates to send after an issuing CA's, without the company's root, DER. There are none after their
 * end, since some TLS software fails on an expired certificate that it does not need.
 * @param issuer a cross-certificate, or the certificate of a P-256 issuer, DER
 */
export function certificatesAbove(
  chain: CompanyChain | undefined,
  issuer: Uint8Array,
  now: number,
  signatures: DeviceSignatures,
): Uint8Array[] {
  if (chain === undefined || now > companyEnd(chain)) return [];
  const below = decodeX509Certificate(issuer, "issuer");
  const link = chain.links.find((one) => now <= one.notAfter && isIssuedBy(below, one, signatures));
  return link === undefined || isSelfIssued(below) ? [] : [link, ...chain.path.slice(0, -1)].map((one) => one.encoded);
}

/**
 * Returns EST's `cacerts` for the label `company`: the issuing CAs among `authorities` that lead to the company's root,
 * the certificates above them, and that root. Empty if none does.
 */
export function authoritiesUnderCompany(
  chain: CompanyChain | undefined,
  authorities: readonly Uint8Array[],
  now: number,
  signatures: DeviceSignatures,
): Uint8Array[] {
  const linked = authorities.flatMap((issuer) => {
    const [link] = certificatesAbove(chain, issuer, now, signatures);
    return link === undefined ? [] : [{ issuer, link }];
  });
  if (chain === undefined || linked.length === 0) return [];
  const links = new Set(linked.map(({ link }) => link));
  return [...linked.map(({ issuer }) => issuer), ...links, ...chain.path.map(({ encoded }) => encoded)];
}

const signedBytes = (body: Uint8Array): Uint8Array => encodeCbor([TAG.companyChain, body]);

/** Creates a version. The same fields give the same signed bytes. @param sign signs with the root key in force */
export async function createCompanyChain(fields: CompanyChainFields, sign: Signer): Promise<CompanyChain> {
  const { meshId, sequence, time, path, links, crl } = fields;
  const certificates = [path, links].map((all) => all.map(({ encoded }) => encoded));
  const body = encodeCbor([meshId, sequence, time, ...certificates, crl?.encoded ?? null]);
  return { ...fields, encoded: encodeCbor([body, await sign(signedBytes(body))]) };
}

const FIELD = "companyChain";
const LIMITS: CborLimits = { maximumLength: MAXIMUM_COMPANY_CHAIN_LENGTH, maximumDepth: 2 };
const part = bytes(1, MAXIMUM_X509_LENGTH);
const readSigned = tuple({ body: bytes(1, MAXIMUM_COMPANY_CHAIN_LENGTH), signature: bytes(64) });
const readBody = tuple({
  meshId: bytes(32),
  sequence: uint(),
  time: uint(),
  path: list(part, 0, MAXIMUM_COMPANY_CERTIFICATES),
  links: list(part, 0, MAXIMUM_LINKS),
  crl: nullable(part),
});

/** @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh` or `bad-signature` */
function verifyCompanyChain(encoded: Uint8Array, trust: ChainTrust, signatures: DeviceSignatures): CompanyChain {
  const { body, signature } = readSigned(decodeCbor(encoded, FIELD, LIMITS), FIELD);
  const root = decodeX509Certificate(trust.rootCertificate, "root");
  if (!signatures.verifyP256(root.key.bytes, signedBytes(body), signature))
    throw new Refusal("bad-signature", "the company chain is not signed by the mesh's root", { field: FIELD });
  const read = readBody(decodeCbor(body, FIELD, LIMITS), FIELD);
  if (!equalBytes(read.meshId, trust.meshId))
    throw new Refusal("wrong-mesh", "the company chain belongs to another mesh", { field: `${FIELD}.meshId` });
  const path = read.path.map((one, position) => readCompanyCertificate(one, `${FIELD}.path[${position}]`));
  verifyCompanyPath(path, signatures);
  const [own] = path;
  if ((own === undefined) !== (read.links.length === 0) || (own === undefined) !== (read.crl === null))
    throw malformed(FIELD, "must have certificates, links and a CRL, or none of them");
  const links = read.links.map((one) => decodeX509Certificate(one, `${FIELD}.links`));
  // Reports print these names, and must not fail on one that a thief of the root key has made up.
  for (const { subject } of links) nameText(subject);
  if (own !== undefined && !links.every((link) => isSignedBy(link, own, signatures)))
    throw new Refusal("bad-signature", "a link is not signed by the certified key", { field: `${FIELD}.links` });
  const crl = own && read.crl ? verifyRootCrl(read.crl, own, signatures) : undefined;
  // Normalises the signature: anyone can negate s, and the operator compares the validators' copies byte for byte.
  return { ...read, path, links, crl, encoded: encodeCbor([body, normalizeP256Signature(signature)]) };
}

export function companyChainKind(trust: ChainTrust, signatures: DeviceSignatures): DocumentKind<CompanyChain> {
  return {
    name: "company chain",
    path: COMPANY_PATH.chain,
    file: "company-chain.cbor",
    maximumLength: MAXIMUM_COMPANY_CHAIN_LENGTH,
    command: "swarmkeep mesh company accept",
    ...underAnyRoot(trust, (encoded, rootCertificate) =>
      verifyCompanyChain(encoded, { meshId: trust.meshId, rootCertificate }, signatures),
    ),
    numberOf: ({ sequence }) => sequence,
    timeOf: ({ time }) => time,
    endsAt: companyEnd,
  };
}
