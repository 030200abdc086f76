/** Computes the entries of the P-256 root's next CRL from the known versions of the issuer chain. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { derInteger } from "../../base/encoding/der.js";
import { type CertifiedIssuer, type IssuerChain, haveSameRootKey } from "../../issuer/core/chain.js";
import { ISSUER_LIFETIME, ISSUER_LIFETIMES } from "../../issuer/core/issuer-certificate.js";
import { isLastingSerial, isRevisionOf, serialsOf } from "../../issuer/core/issuer-serials.js";
import type { IssuerRevocationReason, RevokedIssuer } from "../../ca/core/roots/root-crl.js";

/** Returns the time by which a revoked certificate has certainly expired. */
const latestEnd = ({ serial, revoked }: RevokedIssuer): number =>
  revoked + (isLastingSerial(serial) ? ISSUER_LIFETIMES.maximum : ISSUER_LIFETIME);

/**
 * Returns the CRL entries to keep. An entry may be dropped once it has appeared on a CRL issued after the certificate's
 * expiry (RFC 5280, section 3.3).
 */
export function stillListed({ rootCrl }: Pick<IssuerChain, "rootCrl">): RevokedIssuer[] {
  return rootCrl.entries.filter((entry) => rootCrl.thisUpdate <= latestEnd(entry));
}

/** Returns an entry for each certificate of an issuer. */
export function listedAt(
  { meshId }: IssuerChain,
  { certificate }: CertifiedIssuer,
  revoked: number,
  reason: IssuerRevocationReason = "replaced",
): RevokedIssuer[] {
  return serialsOf(meshId, certificate).map((serial) => ({ serial, revoked, reason }));
}

/**
 * Returns the entries that a chain's CRL lacks, judged by other versions under the same P-256 root: their revocations,
 * and their unexpired issuers that the chain omits. Only that root can sign either, so they count even in a version by
 * a thief of the first root's key.
 */
export function missingEntries(chain: IssuerChain, versions: readonly IssuerChain[], time: number): RevokedIssuer[] {
  const others = versions.filter((other) => haveSameRootKey(other, chain));
  const revoked = others.flatMap(({ rootCrl }) => rootCrl.entries);
  const isOmitted = ({ certificate }: CertifiedIssuer): boolean =>
    time <= certificate.notAfter &&
    !chain.issuers.some((kept) => equalBytes(kept.certificate.key.bytes, certificate.key.bytes));
  const omitted = others.flatMap(({ issuers }) => issuers.filter(isOmitted));
  const entries = [
    ...revoked.filter((entry) => time <= latestEnd(entry)),
    ...omitted.flatMap((issuer) => listedAt(chain, issuer, time)),
  ];
  const idOf = ({ serial }: RevokedIssuer): string => derInteger(serial).join();
  const seen = new Set(chain.rootCrl.entries.map(idOf));
  return entries.filter((entry) => !seen.has(idOf(entry)) && seen.add(idOf(entry)));
}

/**
 * Returns an issuer with its latest certificate in any version under the same P-256 root. A folder from an older backup
 * has an earlier one, whose revocation would miss the later ones.
 */
export function newestRevision(
  chain: IssuerChain,
  issuer: CertifiedIssuer,
  versions: readonly IssuerChain[],
): CertifiedIssuer {
  const certificates = versions
    .filter((other) => haveSameRootKey(other, chain))
    .flatMap(({ issuers }) => issuers.map(({ certificate }) => certificate));
  const certificate = certificates.reduce(
    (newest, other) => (isRevisionOf(chain.meshId, other, newest) ? other : newest),
    issuer.certificate,
  );
  return { ...issuer, certificate };
}
