/**
 * "Certs-only" messages of CMS (RFC 5652, section 5), the format of certificates in EST: a SignedData without
 * signatures that contains certificates (RFC 7030, sections 4.1.3 and 4.2.3).
 */
import { DER, der, derInteger, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import { malformed } from "../../../base/encoding/refusal.js";

/** Maximum length of a message, and maximum number of certificates in it. */
export const MAXIMUM_CERTS_ONLY_LENGTH = 65_536;
const MAXIMUM_CERTIFICATES = 16;

const SIGNED_DATA = derOid("1.2.840.113549.1.7.2");
const DATA = derOid("1.2.840.113549.1.7.1");
const VERSION_1 = derInteger(Uint8Array.of(1));
const EMPTY_SET = der(DER.set);

/**
 * Encodes certificates as a certs-only message.
 * @param certificates DER; their order is kept
 * @example
 * ```ts
 * decodeCertsOnly(encodeCertsOnly([root])); // => [root]
 * ```
 */
export function encodeCertsOnly(certificates: readonly Uint8Array[]): Uint8Array {
  const signedData = derSequence(
    VERSION_1,
    EMPTY_SET,
    derSequence(DATA),
    // The order of this set is not defined in CMS. The end entity's certificate comes first, since some clients use the
    // first one.
    der(DER.context(0), ...certificates),
    EMPTY_SET,
  );
  return derSequence(SIGNED_DATA, der(DER.context(0), signedData));
}

/**
 * Returns the certificates of a message as DER, without verification. Revocation lists in it are skipped.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeCertsOnly(encodeCertsOnly([root, crossCertificate])).length; // => 2
 * ```
 */
export function decodeCertsOnly(encoded: Uint8Array): Uint8Array[] {
  if (encoded.length > MAXIMUM_CERTS_ONLY_LENGTH) {
    throw malformed("cms", `has ${encoded.length} bytes, above the limit of ${MAXIMUM_CERTS_ONLY_LENGTH}`);
  }
  const contentInfo = readSequence(encoded, "cms", "contentInfo");
  if (!contentInfo.skipIf(SIGNED_DATA)) throw contentInfo.problem("is not a SignedData");
  const explicit = contentInfo.enter(DER.context(0), "content");
  contentInfo.end();
  const signedData = explicit.enter(DER.sequence, "signedData");
  explicit.end();
  signedData.integer(1);
  if (!signedData.skipIf(EMPTY_SET))
    throw signedData.problem("has digest algorithms, which a certs-only message must not have");
  if (!signedData.skipIf(derSequence(DATA)))
    throw signedData.problem("has content, which a certs-only message must not have");
  const set = signedData.enter(DER.context(0), "certificates");
  const certificates: Uint8Array[] = [];
  while (!set.done) certificates.push(set.whole(DER.sequence).slice());
  if (signedData.has(DER.context(1))) signedData.content(DER.context(1));
  if (!signedData.skipIf(EMPTY_SET)) throw signedData.problem("has signers, which a certs-only message must not have");
  signedData.end();
  if (certificates.length > MAXIMUM_CERTIFICATES) {
    throw malformed(
      "cms.certificates",
      `has ${certificates.length} certificates, above the limit of ${MAXIMUM_CERTIFICATES}`,
    );
  }
  return certificates;
}
