/**
 * Reads and verifies the certificates of a company's CA above the mesh's root key (docs/protocol/root.md, section 6).
 * The result says only that they form a path: no verifier of the mesh trusts anything for being on it.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { DER, derOid, readSequence } from "../../../base/encoding/der.js";
import { readCertifiedKey } from "../../../base/encoding/public-key-info.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { describeName } from "../../../base/encoding/x509/x509-directory-names.js";
import { EXTENDED_KEY_USAGE, SUBJECT_ALT_NAME } from "../../../base/encoding/x509/x509-extensions.js";
import { type X509Frame, type X509Profile, readX509 } from "../../../base/encoding/x509/x509-frame.js";
import { POLICY_CONSTRAINTS } from "../../../base/encoding/x509/x509-root-use.js";
import { isRequestSigned, readRequestSignature } from "../x509/csr-signature.js";

/** Maximum number of certificates, from that of the mesh's root key to the company's root. */
export const MAXIMUM_COMPANY_CERTIFICATES = 6;
/** Maximum bytes of those that devices send. An EST client's whole handshake has to fit into 16 KiB. */
export const MAXIMUM_SENT_LENGTH = 8_192;
/** The CAs below the company's certificate for the root key: a root of the mesh, and its issuing CA. */
export const NEEDED_PATH_LENGTH = 2;

export type CompanyCertificate = X509Frame<unknown, CertifiedKey>;

const PROFILE: X509Profile<unknown, CertifiedKey> = {
  readAlgorithm: (reader) => reader.whole(DER.sequence),
  readKey: readCertifiedKey,
  readSignature: (_algorithm, reader) => reader.bitString(),
  // The last two are certificatePolicies and inhibitAnyPolicy, which restrict nothing unless a policy is required.
  understood: [EXTENDED_KEY_USAGE, SUBJECT_ALT_NAME, POLICY_CONSTRAINTS, derOid("2.5.29.32"), derOid("2.5.29.54")],
  isUsageOptional: true,
};

/** Decodes a certificate without verifying it. @throws Refusal `malformed` or `wrong-kind` */
export function readCompanyCertificate(encoded: Uint8Array, field: string): CompanyCertificate {
  return readX509(encoded, field, PROFILE);
}

export const isSelfIssued = ({ issuer, subject }: Pick<CompanyCertificate, "issuer" | "subject">): boolean =>
  equalBytes(issuer, subject);

/** Returns whether `issuer` has signed a certificate, by name and by key, with SHA-256 or a stronger hash. */
export function isSignedBy(
  certificate: Pick<CompanyCertificate, "encoded" | "tbs" | "issuer">,
  { subject, key }: CompanyCertificate,
  signatures: DeviceSignatures,
): boolean {
  if (!equalBytes(certificate.issuer, subject)) return false;
  // A certificate ends as a request does: with the algorithm and the signature.
  const rest = readSequence(certificate.encoded, "certificate", "signed");
  rest.any();
  try {
    return isRequestSigned(key, certificate.tbs, readRequestSignature(key, rest), signatures);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

/**
 * Verifies signatures, key usages and path lengths, but neither times nor names. Like TLS software, it ignores the
 * signature of the company's root on itself, which may use SHA-1.
 * @param path from the certificate of the mesh's root key to the company's root
 * @throws Refusal `wrong-kind` or `bad-signature`
 */
export function verifyCompanyPath(path: readonly CompanyCertificate[], signatures: DeviceSignatures): void {
  const sent = path.slice(0, -1).reduce((sum, { encoded }) => sum + encoded.length, 0);
  if (path.length > MAXIMUM_COMPANY_CERTIFICATES || sent > MAXIMUM_SENT_LENGTH) {
    const limits = `${MAXIMUM_COMPANY_CERTIFICATES - 1} with ${MAXIMUM_SENT_LENGTH}`;
    throw unfit(
      `there are ${path.length - 1} certificates with ${sent} bytes below the company's root, above the limit of ${limits}`,
      "Have the request signed by a CA that is nearer to the company's root.",
    );
  }
  for (const [position, certificate] of path.entries()) {
    const [name, needed] = [describeName(certificate.subject), NEEDED_PATH_LENGTH + position];
    if (!certificate.isAuthority || (position === 0 && !certificate.signsCrls)) {
      throw unfit(
        `${name} lacks CA:TRUE, keyCertSign or cRLSign`,
        "Have the request signed as a subordinate CA, with the key usages keyCertSign and cRLSign.",
      );
    }
    if (certificate.pathLength < needed) {
      throw unfit(
        `${name} has the path length ${certificate.pathLength}, but ${needed} CAs are below it`,
        position === 0
          ? `Have the request signed with a path length of at least ${needed}.`
          : `Have the request signed by a CA with a path length of at least ${NEEDED_PATH_LENGTH + 1}; each CA above that needs one more.`,
      );
    }
    const issuer = path[position + 1];
    if (issuer === undefined && (position === 0 || !isSelfIssued(certificate))) {
      throw unfit(
        `the certificate of ${describeName(certificate.issuer)}, which has issued ${name}, is missing`,
        "Give all certificates up to the company's root, including that root.",
      );
    }
    if (issuer !== undefined && !isSignedBy(certificate, issuer, signatures)) {
      const message = `${name} has no valid signature of ${describeName(issuer.subject)} with SHA-256, SHA-384 or SHA-512`;
      throw new Refusal("bad-signature", message, {
        advice: "Give the certificate of the CA that has signed it, or have it signed with one of these hashes.",
      });
    }
  }
}

function unfit(message: string, advice: string): Refusal {
  return new Refusal("wrong-kind", message, { advice });
}
