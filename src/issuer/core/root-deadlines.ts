/** The deadlines by which the founder has to renew the P-256 issuer, its root and that root's CRL. */
import { DEADLINES, renewalSeconds } from "../../base/statements/deadlines.js";
import type { CertifiedIssuer, IssuerChain } from "./chain.js";
import { ifRunning } from "../../ca/core/roots/overlap.js";
import {
  type RootDeadline,
  type FirstRootDocuments,
  firstRootDeadlines,
  listDeadline,
  expiryDeadline,
  withWarning,
} from "../../ca/core/roots/document-deadlines.js";

export const RENEWAL_SECONDS = renewalSeconds(DEADLINES["p256-issuer"]);

/** Time allowed for generating and certifying the first key before a warning. No device depends on that key yet. */
const ADDING_SECONDS = 600;

/** The documents that the root signs. All are optional, and undefined until the founder creates them. */
export interface RootDocuments extends FirstRootDocuments {
  readonly chain: IssuerChain | undefined;
}

/** Returns the newest issuer of this generation. */
export function newestIssuer(chain: IssuerChain, generation: number): CertifiedIssuer | undefined {
  return chain.issuers.findLast((issuer) => issuer.generation === generation);
}

function chainDeadlines(chain: IssuerChain, generation: number, now: number): RootDeadline[] {
  const issuer = newestIssuer(chain, generation);
  const overlap = ifRunning(chain.overlap, now);
  const missing = `no P-256 issuer is certified for generation ${generation}`;
  const missedFrom = chain.wanted === 1 ? chain.rootCrl.thisUpdate + ADDING_SECONDS : 0;
  return [
    issuer === undefined
      ? withWarning({ subject: "p256-issuer", ends: 0, warnsFrom: missedFrom }, missing, now)
      : expiryDeadline("p256-issuer", issuer.certificate.notAfter, now),
    expiryDeadline("p256-root", chain.root.notAfter, now),
    ...(overlap === undefined ? [] : [expiryDeadline("p256-overlap", overlap.until, now)]),
    listDeadline("p256-root-crl", chain.rootCrl, now),
  ];
}

/**
 * Returns the deadlines of the issuer chain, followed by those of the first root.
 * @param generation the generation of the current group keys
 * @param now seconds since 1970
 */
export function rootDeadlines(documents: RootDocuments, generation: number, now: number): RootDeadline[] {
  const { chain } = documents;
  const ofChain = chain === undefined ? [] : chainDeadlines(chain, generation, now);
  return [...ofChain, ...firstRootDeadlines(documents, chain?.root, now)];
}

/** Returns the warnings of `rootDeadlines`. */
export function rootWarnings(documents: RootDocuments, generation: number, now: number): string[] {
  return rootDeadlines(documents, generation, now).flatMap(({ warning }) => warning ?? []);
}
