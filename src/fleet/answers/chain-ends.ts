/** Finds when a certificate stops working: at the earliest end in its chain. */
import type { IssuerChain } from "../../ca/core/issuer/chain.js";
import { ISSUER_LIFETIME } from "../../ca/core/issuer/issuer-certificate.js";
import type { IssuedCertificate } from "../record-merging.js";

export interface ChainEnds {
  /** Seconds since 1970. */
  readonly now: number;
  /** The notAfter of the first root, with which the group keys' certificate ends. */
  readonly root: number;
  /** Fetches the issuer chain. It is called only for a fleet with twins. */
  issuerChain(): Promise<Pick<IssuerChain, "issuers"> | undefined>;
}

/**
 * Returns whether the end of a twin's issuer has to be looked up, since the record lacks it. That is impossible for an
 * agent, which may have a twin from any later issuer.
 */
export const needsIssuerChain = ({ hasTwin, twinEnd, way }: IssuedCertificate): boolean =>
  hasTwin && twinEnd === undefined && way !== "own";

/** Returns the first second after the validity of the P-256 issuer that signed twins at `issued`. */
export function issuerEndAt({ issuers }: Pick<IssuerChain, "issuers">, issued: number, now: number): number {
  const issuer = issuers.findLast(({ leavesFrom, number }) => leavesFrom <= issued || number === 1);
  // An issuer leaves the chain when it has expired or is revoked.
  return issuer === undefined ? Math.min(now, issued + ISSUER_LIFETIME) : issuer.certificate.notAfter + 1;
}
