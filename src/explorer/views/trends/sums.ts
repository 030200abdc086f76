/** Sums over intervals, computed by the database from its indexes. */
import type { Database } from "../../database.js";
import { FEES, inWei } from "../../fees.js";
import { ONE_OFF } from "../../purposes.js";
import { rowNumber } from "../../schema.js";
import type { Activity, Costs } from "./view.js";

/** Consecutive intervals of the same length; times are seconds since 1970. */
export interface Intervals {
  readonly start: number;
  readonly step: number;
  readonly count: number;
  /** The end of the last interval, which may be shorter than the others. */
  readonly stop: number;
  /** The range of row ids in these intervals' blocks, from `first` up to but excluding `end`. */
  readonly rows: readonly [first: number, end: number];
}

const DAY = 86_400;

interface CostRow {
  readonly interval: number;
  readonly oneOff: number;
  readonly transactions: number;
  readonly gas: number;
  readonly gwei: number;
}

function costsOf(rows: readonly CostRow[]): Costs {
  const sum = (some: readonly CostRow[], key: "transactions" | "gas" | "gwei"): number =>
    some.reduce((total, row) => total + row[key], 0);
  const wei = (some: readonly CostRow[]): string => inWei(sum(some, "gwei")).toString();
  const single = rows.filter(({ oneOff }) => oneOff === 1);
  return {
    transactions: sum(rows, "transactions"),
    gas: sum(rows, "gas"),
    wei: wei(rows),
    oneOffGas: sum(single, "gas"),
    oneOffWei: wei(single),
  };
}

/** Activity of a mesh in each interval. */
export function activityIn(database: Database, intervals: Intervals): Activity[] {
  const {
    start,
    step,
    count,
    stop,
    rows: [first, end],
  } = intervals;
  // No queried table may have a column named `interval`, because GROUP BY would use it instead of this alias.
  const interval = `(time - ${start}) / ${step} AS interval`;
  const isOneOff = `purpose IN (${ONE_OFF.map((purpose) => `'${purpose}'`).join(", ")})`;
  const costs = database.all<CostRow>(
    `SELECT ${interval}, ${isOneOff} AS oneOff, count(*) AS transactions, sum(gasUsed) AS gas, ${FEES}
     FROM transactions WHERE day >= ? AND day <= ? AND id >= ? AND id < ? GROUP BY interval, oneOff`,
    Math.floor(start / DAY),
    Math.floor(stop / DAY),
    first,
    end,
  );
  const within = <R extends { readonly interval: number }>(what: string, table: string): ReadonlyMap<number, R> => {
    const sql = `SELECT ${interval}, ${what} FROM ${table} WHERE id >= ? AND id < ? GROUP BY interval`;
    return new Map(database.all<R>(sql, first, end).map((row) => [row.interval, row]));
  };
  // Count terms, since a committee can also take office without a ceremony.
  const terms = within<{ interval: number; count: number }>(
    "count(*) AS count",
    "(SELECT id, time FROM events INDEXED BY eventsByName WHERE name = 'OfficeTaken')",
  );
  const ceremonies = within<{ interval: number; seconds: number }>("avg(seconds) AS seconds", "handovers");
  const missed = within<{ interval: number; count: number }>("count(*) AS count", "missedDuties");
  const registered = within<{ interval: number; devices: number }>("sum(count) AS devices", "batches");
  const revoked = within<{ interval: number; devices: number }>("sum(newlyRevoked) AS devices", "drlChanges");
  const heads = within<{ interval: number; first: number; last: number; gap: number | null }>(
    "min(time) AS first, max(time) AS last, max(gap) AS gap",
    `(SELECT id, time, time - lag(time) OVER (ORDER BY id) AS gap
      FROM events INDEXED BY eventsByName WHERE name = 'HeadPosted' AND id >= ${first} AND id < ${end})`,
  );
  let newest = database.get<{ time: number }>(
    "SELECT time FROM events WHERE name = 'HeadPosted' AND id < ? ORDER BY id DESC LIMIT 1",
    first,
  )?.time;
  return Array.from({ length: count }, (_, i): Activity => {
    const [head, done] = [heads.get(i), ceremonies.get(i)];
    const until = Math.min(stop, start + (i + 1) * step);
    const ages = [head?.gap ?? 0, newest === undefined ? 0 : (head?.first ?? until) - newest];
    newest = head?.last ?? newest;
    if (newest !== undefined) ages.push(until - newest);
    return {
      ...costsOf(costs.filter((row) => row.interval === i)),
      ceremonies: terms.get(i)?.count ?? 0,
      ...(done === undefined ? {} : { ceremonySeconds: Math.round(done.seconds) }),
      missedDuties: missed.get(i)?.count ?? 0,
      registered: registered.get(i)?.devices ?? 0,
      revoked: revoked.get(i)?.devices ?? 0,
      ...(newest === undefined ? {} : { headSeconds: Math.max(...ages) }),
    };
  });
}

/** Returns the range of row ids for the blocks from `first` up to but excluding `end`. */
export function rowsOfBlocks(first: number, end: number): Intervals["rows"] {
  return [rowNumber(first, 0, "transaction"), rowNumber(end, 0, "transaction")];
}
