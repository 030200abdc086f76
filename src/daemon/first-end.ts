/** Finds the first end among the lists and chains that this validator serves. Times are seconds since 1970. */
import { companyEnd } from "../ca/core/company/company-chain.js";
import { type Served, earliestEnd } from "../ca/core/company/company-history.js";
import { type ServedEnd, isServed } from "../ca/core/served-end.js";
import { leafIssuer, usableIssuers } from "../issuer/core/chain.js";
import { type RootDocuments, rootDeadlines } from "../issuer/core/root-deadlines.js";

export interface ServedState {
  readonly documents: RootDocuments;
  readonly generation: number;
  readonly headEnd: number;
  readonly crlEnd: number | undefined;
  readonly twinCrlEnd: (issuer: number) => number | undefined;
  readonly companyVersions: readonly Served[];
  /** The end of the overlap with a replaced root key. */
  readonly overlapUntil: () => number;
  /** The longest lifetime of any fleet's certificates. */
  readonly longestLifetime: () => number;
  readonly now: number;
}

export function firstServedEnd(state: ServedState): ServedEnd | undefined {
  const ofRoots = rootDeadlines(state.documents, state.generation, state.now).flatMap(({ subject, ends }) =>
    isServed(subject) && ends > 0 ? { subject, ends } : [],
  );
  return [...ofRoots, ...laggingLists(state), ...companyEnds(state)].toSorted((a, b) => a.ends - b.ends)[0];
}

/** A CRL usually ends with the head, which readers know. */
function laggingLists({ documents, generation, headEnd, crlEnd, twinCrlEnd, now }: ServedState): ServedEnd[] {
  const chain = documents.chain ?? { issuers: [] };
  const all: ServedEnd[] = [{ subject: "crl", ends: crlEnd ?? Infinity }];
  for (const issuer of usableIssuers(chain, generation, now)) {
    const ends = twinCrlEnd(issuer.number) ?? Infinity;
    // An issuer whose key is lost stays in the chain after its devices have moved to its successor.
    if (ends > now || issuer === leafIssuer(chain, generation, now)) all.push({ subject: "p256-crl", ends });
  }
  return all.filter(({ ends }) => ends < headEnd);
}

/** Validators do not know which version a device has, so one that has ended is not reported as a failure. */
function companyEnds({ documents: { company }, companyVersions, now, ...state }: ServedState): ServedEnd[] {
  if (company === undefined || company.path.length === 0) return [];
  const former = companyVersions.filter(({ until, notAfter }) => until < Infinity && notAfter > now);
  // Agents drop the version of a replaced root key at the end of the overlap.
  const dropped = company.isReplaced === true ? state.overlapUntil() : Infinity;
  const all: ServedEnd[] = [{ subject: "company-chain", ends: Math.min(companyEnd(company), dropped) }];
  if (former.length > 0)
    all.push({ subject: "former-company-chain", ends: earliestEnd(former, now - state.longestLifetime()) });
  return all.filter(({ ends }) => now < ends && ends < Infinity);
}
