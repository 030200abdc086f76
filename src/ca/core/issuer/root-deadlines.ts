/**
 * The deadlines by which the founder has to renew the P-256 issuer, its root, the roots' CRLs and the company chain,
 * and their warnings.
 */
import { DEADLINES, type Deadline, deadlineOf, renewalSeconds } from "../../../base/statements/deadlines.js";
import { when } from "../../../base/statements/time.js";
import { type CompanyChain, companyEnd, isLinked } from "../company/company-chain.js";
import type { CertifiedIssuer, IssuerChain } from "./chain.js";
import type { RootCrl } from "../roots/root-crl.js";
import { ifRunning } from "../roots/overlap.js";

export const RENEWAL_SECONDS = renewalSeconds(DEADLINES["p256-issuer"]);

/** Time allowed for generating and certifying the first key before a warning. No device depends on that key yet. */
const ADDING_SECONDS = 600;

/** The documents that the root signs. All are optional, and undefined until the founder creates them. */
export interface RootDocuments {
  readonly chain: IssuerChain | undefined;
  readonly firstRootCrl: RootCrl | undefined;
  /** Also one that a replaced root key has signed, so that the founder is reminded to get another. */
  readonly company?: (CompanyChain & { readonly isReplaced?: boolean }) | undefined;
}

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

/** Returns the newest issuer of this generation. */
export function newestIssuer(chain: IssuerChain, generation: number): CertifiedIssuer | undefined {
  return chain.issuers.findLast((issuer) => issuer.generation === generation);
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

function companyTimes({ company, chain }: RootDocuments): Pick<RootDeadline, "ends" | "warnsFrom"> | undefined {
  if (company === undefined || company.path.length === 0) return undefined;
  if (company.isReplaced === true || (chain !== undefined && !isLinked(company, chain.root)))
    return { ends: 0, warnsFrom: 0 };
  const validity = { thisUpdate: company.time, nextUpdate: companyEnd(company) };
  return { ends: validity.nextUpdate, warnsFrom: replacedFrom(validity, DEADLINES["company-chain"].warningSeconds) };
}

/**
 * Returns the expiry times and warnings for the roots' documents.
 * @param generation the generation of the current group keys
 * @param now seconds since 1970
 */
export function rootDeadlines(documents: RootDocuments, generation: number, now: number): RootDeadline[] {
  const { chain, firstRootCrl } = documents;
  const deadline = (
    subject: DeadlineSubject,
    ends: number,
    warnsFrom = ends - DEADLINES[subject].warningSeconds,
  ): RootDeadline => {
    const { name, command } = DEADLINES[subject];
    const missing =
      subject === "company-chain" ? UNLINKED : `no P-256 issuer is certified for generation ${generation}`;
    const state = ends === 0 ? missing : `${name} ${now > ends ? "expired" : "expires"} at ${when(ends)}`;
    const warning = now < warnsFrom ? undefined : `${state}: the founder has to run \`swarmkeep ${command}\``;
    return { subject, ends, warnsFrom, warning };
  };
  const ofList = (subject: DeadlineSubject, list: RootCrl): RootDeadline =>
    deadline(subject, list.nextUpdate, replacedFrom(list, DEADLINES[subject].warningSeconds));
  const company = companyTimes(documents);
  const first = [
    ...(firstRootCrl === undefined ? [] : [ofList("root-crl", firstRootCrl)]),
    ...(company === undefined ? [] : [deadline("company-chain", company.ends, company.warnsFrom)]),
  ];
  if (chain === undefined) return first;
  const issuer = newestIssuer(chain, generation);
  const overlap = ifRunning(chain.overlap, now);
  const missedFrom = chain.wanted === 1 ? chain.rootCrl.thisUpdate + ADDING_SECONDS : 0;
  return [
    issuer === undefined
      ? deadline("p256-issuer", 0, missedFrom)
      : deadline("p256-issuer", issuer.certificate.notAfter),
    deadline("p256-root", chain.root.notAfter),
    ...(overlap === undefined ? [] : [deadline("p256-overlap", overlap.until)]),
    ofList("p256-root-crl", chain.rootCrl),
    ...first,
  ];
}

/** Returns the warnings of `rootDeadlines`. */
export function rootWarnings(documents: RootDocuments, generation: number, now: number): string[] {
  return rootDeadlines(documents, generation, now).flatMap(({ warning }) => warning ?? []);
}

/** Converts the expiry times of existing documents to the common `Deadline` type. */
export function asDeadlines(all: readonly RootDeadline[]): Deadline[] {
  return all.flatMap(({ subject, ends, warnsFrom }) => (ends === 0 ? [] : deadlineOf(subject, ends, { warnsFrom })));
}
