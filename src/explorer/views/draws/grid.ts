/** Builds a part of the grid of validators by epoch. */
import type { Database } from "../../database.js";
import { type EventRow, argsOf, numberOf } from "../../records.js";
import { obstacleAt } from "../validators/table.js";
import { outcomesOf } from "./outcomes.js";
import { drawOf, weightAt } from "./table.js";
import { epochLine, eventOf, seatsIn, termsAfter, termsBefore } from "./terms.js";
import { GRID_EPOCHS, GRID_VALIDATORS, type Grid, type GridCell } from "./view.js";

/** Returns the function that gives each validator's cell in the column of a term. */
function columnOf(database: Database, office: EventRow): (account: string) => GridCell {
  const { epoch, how, joined = [], left = [] } = epochLine(database, office);
  const seats = seatsIn(office);
  const frozen = how === "drawn" ? eventOf(database, "Frozen", epoch) : undefined;
  const outcomeOf = frozen && outcomesOf(database, frozen, drawOf(database, frozen.id));
  const isCandidate = (account: string): boolean =>
    frozen === undefined
      ? obstacleAt(database, account, office.block) === undefined
      : weightAt(database, account, frozen.id) > 0;
  return (account) => {
    const seat = seats.get(account);
    if (seat !== undefined) return { state: joined.includes(account) ? "joined" : "seated", seat };
    if (outcomeOf?.(account).outcome === "missed") return { state: "missed" };
    if (left.includes(account)) return { state: "left" };
    return { state: isCandidate(account) ? "candidate" : "absent" };
  };
}

/**
 * Returns a page of the validators that existed during some terms: first those with a seat in one of them, and then
 * the others. The order is that of the registry, so that rows keep their places when an epoch is added. If the members
 * fill several pages, those of the newest terms come first.
 * @param terms newest first, down to the term before the first column, whose members may have left
 */
function validatorsOf(database: Database, terms: readonly EventRow[], skip: number): [page: string[], total: number] {
  const accounts = (sql: string, ...values: (string | number)[]): string[] =>
    database.all<{ account: string }>(`SELECT account ${sql}`, ...values).map(({ account }) => account);
  const newestFirst = [...new Set(terms.flatMap((term) => [...seatsIn(term).keys()]))];
  const seated = JSON.stringify(newestFirst);
  const byPosition = `FROM validators INDEXED BY validatorsNowByAccount
    WHERE until IS NULL AND account IN (SELECT value FROM json_each(?) c) ORDER BY position`;
  const members = newestFirst.length > GRID_VALIDATORS ? newestFirst : accounts(byPosition, seated);
  const others = `FROM validators WHERE until IS NULL AND position < ? AND NOT (state = 'exited' AND id < ?)
    AND account NOT IN (SELECT value FROM json_each(?) c)`;
  const values = [terms[0]?.id ?? 0, terms.at(-1)?.id ?? 0, seated];
  const page = members.slice(skip, skip + GRID_VALIDATORS);
  const range = [GRID_VALIDATORS - page.length, Math.max(0, skip - members.length)];
  const count = database.get<{ count: number }>(`SELECT count(*) AS count ${others}`, ...values)?.count ?? 0;
  return [
    [...page, ...accounts(`${others} ORDER BY position LIMIT ? OFFSET ?`, ...values, ...range)],
    members.length + count,
  ];
}

/**
 * @param last the event of the newest term to show; by default that of the committee in office
 * @param skip number of rows to leave out
 */
export function gridOf(database: Database, last: EventRow | undefined, skip: number): Grid {
  const epochOf = (term: EventRow): number => numberOf(argsOf(term), "epoch");
  const terms = termsBefore(database, last === undefined ? Number.MAX_SAFE_INTEGER : last.id + 1, GRID_EPOCHS + 1);
  const [shown, older] = [terms.slice(0, GRID_EPOCHS).toReversed(), terms[GRID_EPOCHS]];
  const later = last === undefined ? [] : termsAfter(database, last.id, GRID_EPOCHS + 1);
  const newer = later.length > GRID_EPOCHS ? later[GRID_EPOCHS - 1] : undefined;
  const columns = shown.map((term) => columnOf(database, term));
  const [accounts, total] = validatorsOf(database, terms, skip);
  return {
    epochs: shown.map(epochOf),
    validators: accounts.map((account) => ({ account, cells: columns.map((cellOf) => cellOf(account)) })),
    total,
    ...(older === undefined ? {} : { older: epochOf(older) }),
    ...(later.length === 0 ? {} : { newer: newer === undefined ? "now" : epochOf(newer) }),
  };
}
