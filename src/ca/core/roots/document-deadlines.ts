/** The deadlines by which the founder has to renew the first root's CRL and the company chain, and their warnings. */
import { type Deadline, deadlineOf, DEADLINES } from "../../../base/statements/deadlines.js";
import type { RootCrl } from "./root-crl.js";
import { when } from "../../../base/statements/time.js";
import type { X509Certificate } from "../../../base/encoding/x509/x509.js";
import { type CompanyChain, companyEnd, isLinked } from "../company/company-chain.js";

/** The subjects of `DEADLINES` whose expiry times come from these documents. */
export const DOCUMENT_SUBJECTS = [
  "p256-issuer",
  "p256-root",
  "p256-overlap",
  "p256-root-crl",
  "root-crl",
  "company-chain",
] as const;
type DeadlineSubject = (typeof DOCUMENT_SUBJECTS)[number];

export interface RootDeadline {
  readonly subject: DeadlineSubject;
  /** Seconds since 1970; 0 if the mesh has no certified issuer for its generation, or the company chain lacks a root. */
  readonly ends: number;
  readonly warnsFrom: number;
  /** A sentence with the remedy, from `warnsFrom` on. */
  readonly warning: string | undefined;
}

/**
 * Returns the time from which a root's CRL is due for renewal: `seconds` before its expiry, but no earlier than the
 * last third of its lifetime.
 */
export function replacedFrom(
  { thisUpdate, nextUpdate }: Pick<RootCrl, "thisUpdate" | "nextUpdate">,
  seconds: number,
): number {
  return nextUpdate - Math.min(seconds, Math.floor((nextUpdate - thisUpdate) / 3));
}

/** Describes a company chain whose deadline is 0. */
export const UNLINKED = "the chain to the company's root does not cover the mesh's present roots";

/** Converts the expiry times of existing documents to the common `Deadline` type. */
export function asDeadlines(all: readonly RootDeadline[]): Deadline[] {
  return all.flatMap(({ subject, ends, warnsFrom }) => (ends === 0 ? [] : deadlineOf(subject, ends, { warnsFrom })));
}

/** Each is undefined until the founder creates it. */
export interface FirstRootDocuments {
  readonly firstRootCrl: RootCrl | undefined;
  /** Also one that a replaced root key has signed, so that the founder is reminded to get another. */
  readonly company?: (CompanyChain & { readonly isReplaced?: boolean }) | undefined;
}

/**
 * Returns the deadlines of the first root's CRL and of the company chain.
 * @param secondRoot a further root of the mesh, which the company chain has to cover too
 * @param now seconds since 1970
 */
export function firstRootDeadlines(
  { firstRootCrl, company }: FirstRootDocuments,
  secondRoot: X509Certificate | undefined,
  now: number,
): RootDeadline[] {
  const ofCrl = firstRootCrl === undefined ? [] : [listDeadline("root-crl", firstRootCrl, now)];
  if (company === undefined || company.path.length === 0) return ofCrl;
  if (company.isReplaced === true || (secondRoot !== undefined && !isLinked(company, secondRoot))) {
    return [...ofCrl, withWarning({ subject: "company-chain", ends: 0, warnsFrom: 0 }, UNLINKED, now)];
  }
  return [...ofCrl, listDeadline("company-chain", { thisUpdate: company.time, nextUpdate: companyEnd(company) }, now)];
}

/** Returns the deadline of a document whose lifetime may be shorter than the usual time of warning. */
export function listDeadline(
  subject: DeadlineSubject,
  list: Pick<RootCrl, "thisUpdate" | "nextUpdate">,
  now: number,
): RootDeadline {
  return expiryDeadline(subject, list.nextUpdate, now, replacedFrom(list, DEADLINES[subject].warningSeconds));
}

export function expiryDeadline(
  subject: DeadlineSubject,
  ends: number,
  now: number,
  warnsFrom = ends - DEADLINES[subject].warningSeconds,
): RootDeadline {
  const state = `${DEADLINES[subject].name} ${now > ends ? "expired" : "expires"} at ${when(ends)}`;
  return withWarning({ subject, ends, warnsFrom }, state, now);
}

/** Adds the warning once it is due: `state`, followed by the remedy. */
export function withWarning(times: Omit<RootDeadline, "warning">, state: string, now: number): RootDeadline {
  const warning = `${state}: the founder has to run \`swarmkeep ${DEADLINES[times.subject].command}\``;
  return { ...times, warning: now < times.warnsFrom ? undefined : warning };
}
