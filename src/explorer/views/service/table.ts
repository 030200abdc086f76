/**
 * Quality and reputation of each candidate with their history, and the totals of the reward pool after each of its
 * events.
 */
import { CLASSES, classAt } from "../../../base/statements/classes.js";
import { WEIGHT } from "../../../base/statements/sortition.js";
import type { Database } from "../../database.js";
import { argsOf, newestAbout, numberOf, textOf } from "../../records.js";
import type { IndexedEvent } from "../../view.js";
import type { Rating } from "./view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS ratings (
  account TEXT NOT NULL, id INTEGER NOT NULL, block INTEGER NOT NULL, quality INTEGER NOT NULL, reputation INTEGER NOT NULL,
  PRIMARY KEY (account, id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS ratingsByBlock ON ratings (block);
CREATE TABLE IF NOT EXISTS earnings (
  account TEXT NOT NULL, id INTEGER NOT NULL, block INTEGER NOT NULL, earned TEXT NOT NULL, owed TEXT NOT NULL,
  PRIMARY KEY (account, id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS earningsByBlock ON earnings (block);
CREATE TABLE IF NOT EXISTS pool (
  id INTEGER PRIMARY KEY, block INTEGER NOT NULL, paidIn TEXT NOT NULL, owed TEXT NOT NULL, claimed TEXT NOT NULL
);
CREATE INDEX IF NOT EXISTS poolByBlock ON pool (block);
`;

export const NEWCOMER = { quality: 0, reputation: WEIGHT.neutral } as const;

/** Current quality and reputation of a candidate. */
export function ratingOf(database: Database, account: string): Rating {
  const found = database.get<Rating>(
    "SELECT account, quality, reputation FROM ratings WHERE account = ? ORDER BY id DESC LIMIT 1",
    account,
  );
  return found ?? { account, ...NEWCOMER };
}

/** Whether a candidate has other values than a newcomer's, or had them before. */
export function isRated(database: Database, account: string): boolean {
  return database.get("SELECT 1 FROM ratings WHERE account = ? LIMIT 1", account) !== undefined;
}

interface Sums {
  readonly paidIn: bigint;
  readonly owed: bigint;
  readonly claimed: bigint;
}

/** Returns the reward pool's totals in wei: paid in, owed to validators, and already claimed. */
export function poolNow(database: Database): Sums {
  const row = database.get<{ paidIn: string; owed: string; claimed: string }>(
    "SELECT paidIn, owed, claimed FROM pool ORDER BY id DESC LIMIT 1",
  );
  return { paidIn: BigInt(row?.paidIn ?? 0), owed: BigInt(row?.owed ?? 0), claimed: BigInt(row?.claimed ?? 0) };
}

/** Total earnings of an account, and the unclaimed part; wei. */
export function earningsOf(database: Database, account: string): { readonly earned: bigint; readonly owed: bigint } {
  const row = database.get<{ earned: string; owed: string }>(
    "SELECT earned, owed FROM earnings WHERE account = ? ORDER BY id DESC LIMIT 1",
    account,
  );
  return { earned: BigInt(row?.earned ?? 0), owed: BigInt(row?.owed ?? 0) };
}

/** Accounts of candidates by their number in the registry, `count` of them from `first` on. */
export function candidatesFrom(database: Database, first: number, count: number): readonly string[] {
  return database
    .all<{ account: string }>(
      "SELECT account FROM validators WHERE until IS NULL ORDER BY position LIMIT ? OFFSET ?",
      count,
      first,
    )
    .map(({ account }) => account);
}

export function applyToService(database: Database, event: IndexedEvent): void {
  switch (event.contract) {
    case "measurement":
      if (event.name === "RoundSettled" && event.args["isMeasured"] === true) takeQualities(database, event);
      return;
    case "reputation":
      if (event.name === "ScoresReset") resetScores(database, event);
      if (event.name !== "Credited" && event.name !== "ScoreAdopted") return;
      changeRating(database, event, textOf(event.args, "account").toLowerCase(), {
        reputation: numberOf(event.args, "score"),
      });
      return;
    case "fleets":
      if (event.name === "AdoptionClosed") takeAmount(database, event);
      return;
    case "rewards":
      takeAmount(database, event);
      return;
    default:
  }
}

/**
 * Stores the qualities that a round of measurements produced. The event `RoundOpened` says which candidates they belong
 * to.
 */
function takeQualities(database: Database, event: IndexedEvent): void {
  const [opened] = newestAbout(database, "RoundOpened", "epoch", textOf(event.args, "epoch"), 1, event.id);
  if (opened === undefined) return;
  const sample = argsOf(opened);
  const count = Math.min(numberOf(sample, "sampled"), CLASSES.inWord);
  const qualities = BigInt(textOf(event.args, "qualities") || 0);
  for (const [i, account] of candidatesFrom(database, numberOf(sample, "first"), count).entries()) {
    changeRating(database, event, account, { quality: classAt(qualities, i) });
  }
}

function resetScores(database: Database, event: IndexedEvent): void {
  for (const { account } of database.all<{ account: string }>("SELECT DISTINCT account FROM ratings")) {
    changeRating(database, event, account, { reputation: NEWCOMER.reputation });
  }
}

function changeRating(
  database: Database,
  { id, block }: IndexedEvent,
  account: string,
  change: Partial<Omit<Rating, "account">>,
): void {
  const before = ratingOf(database, account);
  const { quality, reputation } = { ...before, ...change };
  if (quality === before.quality && reputation === before.reputation) return;
  database.run("INSERT INTO ratings VALUES (?, ?, ?, ?, ?)", account, id, block, quality, reputation);
  // Copy the ratings into the validators table, so that the list can be sorted by them.
  const sql = "UPDATE validators SET quality = ?, reputation = ? WHERE account = ? AND until IS NULL";
  database.run(sql, quality, reputation, account);
}

/**
 * Removes ratings from blocks above `block`, and resets their copies in the table `validators`. That table has to be
 * rolled back first.
 */
export function restoreRatings(database: Database, block: number): void {
  database.run("DELETE FROM ratings WHERE block > ?", block);
  const newest = (name: keyof typeof NEWCOMER): string =>
    `${name} = coalesce((SELECT ${name} FROM ratings WHERE account = validators.account ORDER BY id DESC LIMIT 1), ${NEWCOMER[name]})`;
  database.run(`UPDATE validators SET ${newest("quality")}, ${newest("reputation")} WHERE until IS NULL`);
}

function takeAmount(database: Database, { id, block, name, args }: IndexedEvent): void {
  const amount = BigInt(textOf(args, "amount") || 0);
  const { paidIn, owed, claimed } = poolNow(database);
  const put = (sums: Sums): void => {
    const texts = [sums.paidIn, sums.owed, sums.claimed].map(String);
    database.run("INSERT INTO pool VALUES (?, ?, ?, ?, ?)", id, block, ...texts);
  };
  if (name === "PaidIn") {
    put({ paidIn: paidIn + amount, owed, claimed });
    return;
  }
  // A move leaves the unallotted funds behind. If the new pool takes them over, it reports them as a payment.
  if (name === "AdoptionClosed") return put({ paidIn: owed + claimed, owed, claimed });
  if (name !== "Earned" && name !== "PoolClosed" && name !== "Claimed") return;
  const isEarned = name !== "Claimed";
  const account = textOf(args, name === "PoolClosed" ? "heir" : "account").toLowerCase();
  const before = earningsOf(database, account);
  const earned = isEarned ? before.earned + amount : before.earned;
  const left = isEarned ? before.owed + amount : before.owed - amount;
  database.run("INSERT INTO earnings VALUES (?, ?, ?, ?, ?)", account, id, block, String(earned), String(left));
  put(isEarned ? { paidIn, owed: owed + amount, claimed } : { paidIn, owed: owed - amount, claimed: claimed + amount });
}

/** Removes earnings and pool totals from blocks above `block`. Ratings are removed separately, by `restoreRatings`. */
export function forgetServiceAbove(database: Database, block: number): void {
  for (const table of ["earnings", "pool"]) database.run(`DELETE FROM ${table} WHERE block > ?`, block);
}
