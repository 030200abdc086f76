/** The first end among the lists and chains that a validator serves. The ledger has none of them, so it reports that end. */
import { DEADLINES } from "../../base/statements/deadlines.js";

export const END_HEADER = "swarmkeep-first-end";

export const SERVED_NAMES = {
  crl: "the CRL",
  "p256-crl": "the P-256 issuer's CRL",
  "former-company-chain": "an earlier chain to the company's root, which devices may still have",
  "company-chain": DEADLINES["company-chain"].name,
  "root-crl": DEADLINES["root-crl"].name,
  "p256-root": DEADLINES["p256-root"].name,
  "p256-root-crl": DEADLINES["p256-root-crl"].name,
  "p256-issuer": DEADLINES["p256-issuer"].name,
} as const;

export type ServedEnd = {
  readonly subject: keyof typeof SERVED_NAMES;
  /** Seconds since 1970. */
  readonly ends: number;
};

export const isServed = (subject: string): subject is ServedEnd["subject"] => Object.hasOwn(SERVED_NAMES, subject);

export const formatServedEnd = ({ subject, ends }: ServedEnd): string => `${subject} ${ends}`;

/** Returns undefined for a malformed report, or an unknown subject. */
export function parseServedEnd(text: unknown): ServedEnd | undefined {
  const [, subject = "", ends] = (typeof text === "string" && /^(\S{1,32}) ([1-9]\d{0,10})$/.exec(text)) || [];
  return isServed(subject) ? { subject, ends: Number(ends) } : undefined;
}

/**
 * Returns the first end that more than f members have reached, since f may lag or lie.
 * If at most f have answered, it is the latest of theirs.
 * @param reported one entry for each member that has answered
 */
export function agreedEnd(f: number, reported: readonly (ServedEnd | undefined)[]): ServedEnd | undefined {
  const ascending = reported.filter((one) => one !== undefined).toSorted((a, b) => a.ends - b.ends);
  return ascending[Math.min(f, reported.length - 1)];
}
