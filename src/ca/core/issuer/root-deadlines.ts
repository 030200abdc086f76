/** The times by which an operator has to use a root again, and the warnings before them. */
import { when } from "../../../base/statements/time.js";
import type { CertifiedIssuer, IssuerChain } from "./chain.js";
import type { RootCrl } from "./root-crl.js";

const DAY = 86_400;
/** Seconds before an end from which health, status and explorer warn. */
export const WARNING_SECONDS = 30 * DAY;
/** A week earlier, so that a weekly timer renews before the first warning. */
export const RENEWAL_SECONDS = WARNING_SECONDS + 7 * DAY;

/** Time for the first key and its certificate, which no device misses yet. */
const ADDING_SECONDS = 600;

/** The documents of a mesh's roots; each is undefined until the operator has asked for it. */
export interface RootDocuments {
  readonly chain: IssuerChain | undefined;
  readonly firstRootCrl: RootCrl | undefined;
}

/** Everything that ends, and the command that renews it. */
export const DEADLINE_NAMES = {
  "p256-issuer": { name: "the P-256 issuer's certificate", command: "mesh issuer renew" },
  "p256-root": { name: "the P-256 root", command: "mesh issuer add --replace-root" },
  "p256-root-crl": { name: "the P-256 root's CRL", command: "mesh issuer crl" },
  "root-crl": { name: "the root's CRL", command: "mesh root-crl" },
} as const;
export type DeadlineSubject = keyof typeof DEADLINE_NAMES;

export interface RootDeadline {
  readonly subject: DeadlineSubject;
  /** Seconds since 1970; 0 if the mesh has no certified issuer for its generation. */
  readonly ends: number;
  readonly warnsFrom: number;
  /** A sentence with the remedy, from `warnsFrom` on. */
  readonly warning: string | undefined;
}

/** Returns the issuer of this generation that ends last. */
export function newestIssuer(chain: IssuerChain, generation: number): CertifiedIssuer | undefined {
  return chain.issuers.findLast((issuer) => issuer.generation === generation);
}

/** Returns the time from which a list is to be replaced: in the last `seconds` of its lifetime, and not before its last third. */
export function replacedFrom({ thisUpdate, nextUpdate }: RootCrl, seconds: number): number {
  return nextUpdate - Math.min(seconds, Math.floor((nextUpdate - thisUpdate) / 3));
}

/** @param generation of the group keys in office @param now seconds since 1970 */
export function rootDeadlines({ chain, firstRootCrl }: RootDocuments, generation: number, now: number): RootDeadline[] {
  const deadline = (subject: DeadlineSubject, ends: number, warnsFrom = ends - WARNING_SECONDS): RootDeadline => {
    const { name, command } = DEADLINE_NAMES[subject];
    const state =
      ends === 0
        ? `no P-256 issuer is certified for generation ${generation}`
        : `${name} ${now > ends ? "expired" : "expires"} at ${when(ends)}`;
    const warning = now < warnsFrom ? undefined : `${state}: the founder has to run \`swarmkeep ${command}\``;
    return { subject, ends, warnsFrom, warning };
  };
  const ofList = (subject: DeadlineSubject, list: RootCrl): RootDeadline =>
    deadline(subject, list.nextUpdate, replacedFrom(list, WARNING_SECONDS));
  const first = firstRootCrl === undefined ? [] : [ofList("root-crl", firstRootCrl)];
  if (chain === undefined) return first;
  const issuer = newestIssuer(chain, generation);
  const missedFrom = chain.wanted === 1 ? chain.rootCrl.thisUpdate + ADDING_SECONDS : 0;
  return [
    issuer === undefined
      ? deadline("p256-issuer", 0, missedFrom)
      : deadline("p256-issuer", issuer.certificate.notAfter),
    deadline("p256-root", chain.root.notAfter),
    ofList("p256-root-crl", chain.rootCrl),
    ...first,
  ];
}

/** Returns the warnings of `rootDeadlines`. */
export function rootWarnings(documents: RootDocuments, generation: number, now: number): string[] {
  return rootDeadlines(documents, generation, now).flatMap(({ warning }) => warning ?? []);
}
