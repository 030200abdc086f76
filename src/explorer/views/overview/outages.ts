/** Validators that do not sign according to their side ports, which show that long before the ledger does. */
import type { Database } from "../../database.js";
import type { Report } from "../../health-reader.js";
import { newestBy } from "../../records.js";
import { LATE_SECONDS } from "../../wording.js";

export interface Outage {
  /** Follows the validator's name in a sentence. */
  readonly words: string;
  /** Since when it has not answered, seconds since 1970; undefined if it answers, and reports the fault itself. */
  readonly since?: number;
}

export interface Outages {
  readonly byAccount: ReadonlyMap<string, Outage>;
  /** Addresses that fail, and do not show a validator to be down. */
  readonly unexplained: readonly string[];
}

/** More than the addresses that an explorer accepts. */
const MOST_VALIDATORS = 65;

/**
 * An address that has never answered names no account. If there are as many of them as active validators without an
 * address, they are taken to be theirs.
 */
function withAccounts(database: Database, reports: readonly Report[]): readonly Report[] {
  const nameless = reports.filter(({ account, awaySince }) => account === undefined && awaySince !== undefined);
  if (nameless.length === 0) return reports;
  const others = database
    .all<{ account: string }>(
      "SELECT account FROM validators WHERE until IS NULL AND state = 'active' LIMIT ?",
      MOST_VALIDATORS,
    )
    .filter(({ account }) => !reports.some((report) => report.account === account));
  if (others.length !== nameless.length) return reports;
  return reports.map((report) => ({ ...report, ...others[nameless.indexOf(report)] }));
}

/** @param term the committee in office */
export function outagesOf(
  database: Database,
  reports: readonly Report[],
  term: { readonly generation: number; readonly epoch: number; readonly committee: readonly string[] },
): Outages {
  const byAccount = new Map<string, Outage>();
  const unexplained: string[] = [];
  const named = withAccounts(database, reports);
  for (const { address, account = "", awaySince, refusal, withoutShare } of named) {
    if (awaySince !== undefined) {
      // With a later transaction or another address it runs, and only this way to its side port is broken.
      const runs =
        (newestBy(database, account)?.time ?? 0) > awaySince + LATE_SECONDS ||
        named.some((other) => other.account === account && other.awaySince === undefined);
      if (account === "" || runs) unexplained.push(address);
      else byAccount.set(account, { words: "does not answer", since: awaySince });
    } else if (refusal !== undefined) byAccount.set(account, { words: `does not sign (${refusal})` });
    else if (withoutShare?.generation === term.generation && withoutShare.epoch === term.epoch) {
      if (term.committee.includes(account)) byAccount.set(account, { words: "has no share of the group keys" });
    }
  }
  return { byAccount, unexplained };
}
