/** Finds when a certificate stops working: at the earliest end in its chain. */
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import type { ServedHistory } from "../../ca/core/company/company-history.js";
import type { IssuerChain } from "../../issuer/core/chain.js";
import { ISSUER_LIFETIME } from "../../issuer/core/issuer-certificate.js";
import type { IssuedCertificate } from "../record-merging.js";

type Issuers = Pick<IssuerChain, "issuers" | "rootCrl">;

/** The fields of a certificate on which its end depends. */
export type Ending = Pick<IssuedCertificate, "notBefore" | "expires" | "way" | "hasTwin"> & {
  readonly twinEnd?: number | undefined;
};

export interface ChainEnds {
  /** Seconds since 1970. */
  readonly now: number;
  /** The notAfter of the first root, with which the group keys' certificate ends. */
  readonly root: number;
  /** The notAfter of the root's earlier certificates. */
  readonly earlierRoots?: readonly number[];
  /** Fetches the versions of the chain to a company's root. */
  company?(): Promise<ServedHistory>;
  /** Fetches the issuer chain. It is called only for a fleet with twins. */
  issuerChain(): Promise<Issuers | undefined>;
}

/** Returns the first second in which a certificate's twin fails for its issuer; Infinity if the chain shows no such time. */
export function endByIssuer({ issuers, rootCrl }: Issuers, { twinEnd, way, notBefore }: Ending, now: number): number {
  const issuer = issuers.findLast(({ leavesFrom, number, certificate }) =>
    twinEnd === undefined ? leavesFrom <= notBefore || number === 1 : certificate.notAfter + 1 === twinEnd,
  );
  // An issuer leaves the chain when it has expired or is revoked. The root's CRL has only its serials, which the record
  // lacks, so take the last revocation since the certificate began.
  const revoked = Math.max(...rootCrl.entries.map((entry) => entry.revoked));
  if (issuer === undefined && revoked >= notBefore - CLOCK_SKEW_SECONDS) return Math.max(revoked, notBefore);
  // An agent may have a twin from any later issuer, of which earlier versions record nothing.
  if (twinEnd !== undefined || way === "own") return Infinity;
  return issuer === undefined ? Math.min(now, notBefore + ISSUER_LIFETIME) : issuer.certificate.notAfter + 1;
}
