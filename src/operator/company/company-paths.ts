/** Finds the paths from the mesh's root key among a company's certificates, which may include twins and strangers. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { CERTIFIED_KEYS, type CertifiedKey } from "../../base/encoding/certified-key.js";
import type { Outline } from "../../base/encoding/files/outline.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { describeName, isWithinName } from "../../base/encoding/x509/x509-directory-names.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import {
  type CompanyCertificate,
  isSelfIssued,
  isSignedBy,
  readCompanyCertificate,
} from "../../ca/core/company/company-path.js";

/** Limit of the issuers that are tried. CAs that certify each other form exponentially many paths. */
const MAXIMUM_TRIES = 256;

export type CompanyPath = [CompanyCertificate, ...CompanyCertificate[]];

export const isEquivalentName = (a: Uint8Array, b: Uint8Array): boolean => isWithinName(a, b) && isWithinName(b, a);

const isSameCa = (a: Outline, b: Outline): boolean =>
  equalBytes(a.keyInfo, b.keyInfo) && equalBytes(a.subject, b.subject);

/**
 * Yields paths that still have to be verified, beginning with the certificates that end last. A dead end is yielded
 * as its reason, or as a path whose verification gives that. Only certificates with a fitting name are decoded.
 * @throws Refusal `wrong-kind` above the limit
 */
export function* pathsAmong(given: readonly Outline[], key: CertifiedKey): Generator<CompanyPath | Refusal> {
  const all = given.toSorted((a, b) => b.notAfter - a.notAfter);
  let tries = 0;

  function* above(path: CompanyPath, last: CompanyCertificate): Generator<CompanyPath | Refusal> {
    if (isSelfIssued(last)) return yield path;
    // A path that returns to a CA, by any of its certificates, is a loop.
    const used = all.filter(({ der }) => path.some(({ encoded }) => encoded === der));
    const unused = all.filter((one) => !used.some((other) => isSameCa(one, other)));
    const named = unused.filter(({ subject }) => equalBytes(subject, last.issuer)).map(decoded);
    if ((tries += named.length) > MAXIMUM_TRIES) {
      throw new Refusal("wrong-kind", `no usable path was found within ${MAXIMUM_TRIES} tries`, {
        advice: "Give only the certificate for the request and the CAs above it.",
      });
    }
    const readable = named.flatMap((one) => (one instanceof Refusal ? [] : [one]));
    const signers = readable.filter((one) => isSignedBy(last, one, nativeSignatures));
    for (const signer of signers) yield* above([...path, signer], signer);
    if (signers.length > 0) return;
    yield (
      named.find((one) => one instanceof Refusal) ?? otherSpelling(last, unused) ?? [...path, ...readable.slice(0, 1)]
    );
  }

  const keyInfo = subjectPublicKeyInfo(key);
  for (const own of all.filter((one) => equalBytes(one.keyInfo, keyInfo) && !isSelfIssued(one)).map(decoded)) {
    if (own instanceof Refusal) yield own;
    else yield* above([own], own);
  }
}

function decoded({ der, name }: Outline): CompanyCertificate | Refusal {
  try {
    return readCompanyCertificate(der, name);
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    return new Refusal(cause.code, cause.message.includes(name) ? cause.message : `${name}: ${cause.message}`, {
      advice: `Have the request signed under CAs with X.509 version 3, no unknown critical extension, and keys of these types: ${CERTIFIED_KEYS}.`,
      cause,
    });
  }
}

function otherSpelling({ issuer, subject }: CompanyCertificate, others: readonly Outline[]): Refusal | undefined {
  const similar = others.find((one) => !equalBytes(one.subject, issuer) && isEquivalentName(one.subject, issuer));
  if (similar === undefined) return undefined;
  const message = `${describeName(subject)} names its issuer ${describeName(issuer)}, but ${similar.name} has that name with another string type (such as PrintableString for UTF8String), case or spacing`;
  return new Refusal("wrong-kind", message, {
    advice:
      "OpenSSL accepts that, but Swarmkeep and other TLS software compare the bytes. Give the certificate that the CA used when it signed, or have it sign again with this one.",
  });
}
