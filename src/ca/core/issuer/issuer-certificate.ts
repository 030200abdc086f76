/** The certificate of a P-256 issuer (docs/protocol.md, section 27.4), in the profile that small TLS stacks accept. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import type { Signer } from "../../../base/encoding/cose.js";
import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import {
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  encodeTbsCertificate,
  encodeX509Certificate,
  keyIdentifier,
} from "../../../base/encoding/x509/x509.js";
import { crlDistributionPoints, nameConstraints } from "../../../base/encoding/x509/x509-extensions.js";
import { meshDomain, meshLabel } from "../../../base/encoding/x509/x509-names.js";
import type { Validity } from "../../../base/encoding/x509/x509-root.js";
import { type MemberHosts, hostsPermittedBy } from "../../../base/encoding/x509/x509-root-use.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { issuerName } from "./chain.js";

/** Lifetime of an issuer's certificate in seconds. It limits the use of a key that f + 1 members have computed. */
export const ISSUER_LIFETIME = 90 * 86_400;

export interface IssuerCertificateRequest extends Validity {
  /** The P-256 root. */
  readonly root: X509Certificate;
  readonly meshId: Uint8Array;
  readonly number: number;
  /** SEC 1, compressed. */
  readonly publicKey: Uint8Array;
  /** Hosts of members, which their certificates may contain besides names in the mesh's own domain. */
  readonly hosts: MemberHosts;
  /** Address of the mesh's Ed25519 CRL, from which that of the root's is derived; undefined for none. */
  readonly crlUrl: string | undefined;
  /** Signs with the key of the P-256 root. */
  readonly sign: Signer;
}

/** Address of the P-256 root's list: `x-p256-root.crl` for `x.crl`. */
export function rootCrlUrl(url: string): string {
  return url.replace(/(\.crl)?$/, "-p256-root$1");
}

/** Creates the certificate. The same request gives the same signed bytes, so that an external root signs once. */
export async function createIssuerCertificate(request: IssuerCertificateRequest): Promise<X509Certificate> {
  const { root, meshId, number, notBefore, notAfter, crlUrl, sign } = request;
  const key: DeviceKey = { type: KEY_TYPE.p256, bytes: request.publicKey };
  const subject = issuerName(meshId, number);
  const hosts = hostsPermittedBy(root, request.hosts);
  // One key of one number has one serial, so that a revocation covers each certificate that was signed for it.
  const serial = sha256(concatBytes(meshId, subject, key.bytes)).slice(0, 16);
  serial[0] = ((serial[0] as number) & 0x3f) | 0x40;
  const tbs = encodeTbsCertificate({
    serial,
    issuer: root.subject,
    subject,
    notBefore,
    notAfter,
    key,
    issuerKeyType: KEY_TYPE.p256,
    extensions: [
      ...caExtensions(key, 0, root.subjectKeyId ?? keyIdentifier(root.key)),
      nameConstraints([meshDomain(meshLabel(meshId)), ...hosts.dns], hosts.ip, "portable"),
      ...(crlUrl === undefined ? [] : [crlDistributionPoints(rootCrlUrl(crlUrl))]),
    ],
  });
  return decodeX509Certificate(encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs)), "issuer");
}
