/**
 * The certificate of a P-256 issuer (docs/protocol/issuer.md, section 4), in the profile that small TLS stacks
 * accept.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { Signer } from "../../base/encoding/cose.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import {
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../base/encoding/x509/x509.js";
import {
  CRL_DISTRIBUTION_POINTS,
  NAME_CONSTRAINTS,
  crlDistributionPoints,
  nameConstraints,
} from "../../base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel } from "../../base/encoding/x509/x509-names.js";
import type { Validity } from "../../base/encoding/x509/x509-root.js";
import { type MemberHosts, hostsPermittedBy } from "../../base/encoding/x509/x509-root-use.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { issuerName } from "./chain.js";
import { serialOf } from "./issuer-serials.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";

/**
 * Default lifetime of an issuer's certificate in seconds. f + 1 colluding members can compute the issuer's private key,
 * and the lifetime limits how long they could use it.
 */
export const ISSUER_LIFETIME = 90 * 86_400;
/** The lifetimes that a founder can choose, up to 20 years. */
export const ISSUER_LIFETIMES = { minimum: ISSUER_LIFETIME, maximum: 7_305 * 86_400 } as const;

/** Maximum number of certificates for one key. Revoking the key puts all of them on a CRL of at most 256 entries. */
export const MAXIMUM_REVISIONS = 32;

export interface IssuerCertificateRequest extends Validity {
  /** The P-256 root. */
  readonly root: X509Certificate;
  readonly meshId: Uint8Array;
  readonly number: number;
  /** SEC 1, compressed. */
  readonly publicKey: Uint8Array;
  /** Hosts of members, which their certificates may contain besides names in the mesh's own domain. */
  readonly hosts: MemberHosts;
  /** Name spaces for registrars; none by default. */
  readonly names?: readonly string[] | undefined;
  /** Number of earlier certificates for this key, below `MAXIMUM_REVISIONS`; 0 by default. */
  readonly revision?: number;
  /** URL of the mesh's Ed25519 CRL, from which the URL of the root's CRL is derived; undefined to omit it. */
  readonly crlUrl: string | undefined;
  /** Signs with the key of the P-256 root. */
  readonly sign: Signer;
}

/** Address of the P-256 root's list: `x-p256-root.crl` for `x.crl`. */
export function rootCrlUrl(url: string): string {
  return url.replace(/(\.crl)?$/, "-p256-root$1");
}

type Constrained = Pick<IssuerCertificateRequest, "root" | "meshId" | "hosts" | "names">;

function constraintsOf({ root, meshId, hosts: all, names }: Constrained): Uint8Array {
  const hosts = hostsPermittedBy(root, all);
  return nameConstraints([meshDomain(meshLabel(meshId)), ...hosts.dns], hosts.ip, names);
}

/** Whether an issuer's certificate permits exactly these hosts and names. */
export function hasConstraints({ nameConstraints: value }: X509Certificate, wanted: Constrained): boolean {
  return value !== undefined && equalBytes(value, constraintsOf(wanted));
}

/** Whether an issuer's certificate has the CRL address that follows from the mesh's, or none if the mesh has none. */
export function hasCrlUrl({ extensions }: X509Certificate, crlUrl: string | undefined): boolean {
  const value = extensions.get(bytesToHex(CRL_DISTRIBUTION_POINTS));
  if (value === undefined || crlUrl === undefined) return value === crlUrl;
  return equalBytes(extension(CRL_DISTRIBUTION_POINTS, false, value), crlDistributionPoints(rootCrlUrl(crlUrl)));
}

/** Creates the certificate. The same request gives the same signed bytes, so that an external root signs once. */
export async function createIssuerCertificate(request: IssuerCertificateRequest): Promise<X509Certificate> {
  const { root, meshId, number, notBefore, notAfter, crlUrl, revision = 0, sign } = request;
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: request.publicKey };
  const subject = issuerName(meshId, number);
  const serial = serialOf(meshId, subject, key, revision, notAfter - notBefore > ISSUER_LIFETIME);
  const limits = [
    // mbed TLS refuses a critical extension that it does not know.
    extension(NAME_CONSTRAINTS, false, constraintsOf(request)),
    ...(crlUrl === undefined ? [] : [crlDistributionPoints(rootCrlUrl(crlUrl))]),
  ];
  return certify({ serial, subject, notBefore, notAfter, key }, limits, root, sign);
}

/** Certifies an issuer under another root, with the same serial and names, at most until that root ends. */
export function certifyUnder(issuer: X509Certificate, root: X509Certificate, sign: Signer): Promise<X509Certificate> {
  const { nameConstraints: names, extensions } = issuer;
  const points = extensions.get(bytesToHex(CRL_DISTRIBUTION_POINTS));
  const limits = [
    names && extension(NAME_CONSTRAINTS, false, names),
    points && extension(CRL_DISTRIBUTION_POINTS, false, points),
  ];
  const fields = { ...issuer, key: expectDeviceKey(issuer.key), notAfter: Math.min(issuer.notAfter, root.notAfter) };
  return certify(
    fields,
    limits.filter((one) => one !== undefined),
    root,
    sign,
  );
}

async function certify(
  fields: Validity & Pick<X509Certificate, "serial" | "subject"> & { readonly key: DeviceKey },
  limits: readonly Uint8Array[],
  root: X509Certificate,
  sign: Signer,
): Promise<X509Certificate> {
  const extensions = [...caExtensions(fields.key, 0, root.subjectKeyId ?? keyIdentifier(root.key)), ...limits];
  const tbs = encodeTbsCertificate({ ...fields, issuer: root.subject, issuerKeyType: KEY_TYPE.p256, extensions });
  return decodeX509Certificate(encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs)), "issuer");
}
