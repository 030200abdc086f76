/** Validators that do not sign according to their own reports, which show that long before the ledger does. */
import { quorumOf } from "../../../base/statements/quorum.js";
import { type Condition, conditionOf, describeCondition, isWell } from "../../../committee/core/condition.js";
import type { Database } from "../../database.js";
import type { Report } from "../../health-reader.js";
import { listOf, newest, newestBy } from "../../records.js";
import { LATE_SECONDS } from "../../wording.js";

export interface Outage {
  /** Describes the outage; displayed after the validator's name. */
  readonly words: string;
  /** Set if the validator is running but waiting for other members. */
  readonly isWaiting?: true;
  /** Set if the validator does not answer at all. */
  readonly isAway?: true;
}

export interface Outages {
  readonly byAccount: ReadonlyMap<string, Outage>;
  /** The state of each validator that reports one, or does not answer. */
  readonly conditions: ReadonlyMap<string, Condition>;
  /** Members that do not sign yet, for a reason that is normal just after a handover. */
  readonly preparing: ReadonlySet<string>;
  /** Unreachable addresses that cannot be attributed to a validator's outage. */
  readonly unexplained: readonly string[];
}

/** Query limit, which exceeds the number of validator addresses that an explorer accepts. */
const MOST_VALIDATORS = 65;

/**
 * Guesses the accounts behind side ports that have never answered, and so never named theirs. This is done only if
 * their number equals the number of active validators without a known side port.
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

/** Whether a quorum of the members answers, and signs or is about to. */
function hasQuorum(committee: readonly string[], reports: readonly Report[]): boolean {
  const ready = reports.filter(
    ({ condition, passingSince }) => passingSince !== undefined || (condition && isWell(condition)),
  );
  const members = committee.filter((member) => ready.some(({ account }) => account === member));
  return committee.length > 0 && members.length >= quorumOf(committee.length).t;
}

/** Determines from the health reports which validators do not sign, and why. */
export function outagesOf(database: Database, reports: readonly Report[]): Outages {
  const committee = listOf(newest(database, "OfficeTaken")?.args ?? {}, "committee").map((one) => one.toLowerCase());
  const preparing = new Set<string>();
  const byAccount = new Map<string, Outage>();
  const unexplained: string[] = [];
  const conditions = new Map<string, Condition>();
  const named = withAccounts(database, reports);
  for (const { address, account = "", awaySince, isRegistered, passingSince, condition } of named) {
    if (awaySince !== undefined) {
      // A later transaction, or an answer at another address, shows that the validator runs and only this port is
      // unreachable.
      const runs =
        (newestBy(database, account)?.time ?? 0) > awaySince + LATE_SECONDS ||
        named.some((other) => other.account === account && other.awaySince === undefined);
      if (account === "" || (runs && !isRegistered)) unexplained.push(address);
      else {
        byAccount.set(account, { words: "does not answer", isAway: true });
        preparing.delete(account);
        conditions.set(account, conditionOf("network", "it does not answer"));
      }
    } else if (condition !== undefined) {
      const { state, cause, reason } = condition;
      conditions.set(account, { state, cause, reason });
      const isPassing = passingSince !== undefined && (cause !== "quorum" || hasQuorum(committee, named));
      // A new member learns of its seat only when the handover's block is final.
      if (isPassing || (cause === "no-seat" && committee.includes(account))) preparing.add(account);
      else preparing.delete(account);
      if (isWell(condition) || isPassing) byAccount.delete(account);
      else
        byAccount.set(account, { words: describeCondition(condition), ...(state === "waits" && { isWaiting: true }) });
    }
  }
  return { byAccount, conditions, preparing, unexplained };
}
