/** Sums up the activity of a mesh by intervals and epochs. */
import type { Database } from "../../database.js";
import type { Page } from "../../lines.js";
import { blockSince } from "../../lists.js";
import { EPOCH, type Parameters, oneOf } from "../../parameters.js";
import { notFound } from "../../query.js";
import { type EventRow, argsOf, listOf, newest, newestAbout, numberOf } from "../../records.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { activityIn, rowsOfBlocks } from "./sums.js";
import { TABLES, applyToTrends, forgetTrendsAbove } from "./table.js";
import {
  type Activity,
  type EpochTrend,
  type MissedLine,
  PERIODS,
  type Period,
  type PeriodSum,
  type TrendLine,
  type Trends,
  manifest,
} from "./view.js";

/** A sentinel above every block number. */
const NO_BLOCK = 2 ** 32;
/** Maximum number of validators in the list of missed duties. */
const MOST_VALIDATORS = 200;

const PARAMETERS: Parameters = {
  period: oneOf("hours of the last day, or parts of the last 7 or 30 days", Object.keys(PERIODS), "week"),
  format: oneOf("returns the entries as a file", ["csv", "json"]),
};

/** Returns the current time, or the newest block's time if the chain's clock is ahead. */
function presentOf({ now, status }: ViewContext): number {
  return Math.max(Math.floor(now()), status().blockTime);
}

/** Start of the first interval; intervals begin at full hours or days (UTC). */
function startOf(period: Period, now: number): number {
  const { step, count } = PERIODS[period];
  return (Math.floor(now / step) - count + 1) * step;
}

function trendsOf({ database, requests }: ViewContext, period: Period, now: number): TrendLine[] {
  const { step, count } = PERIODS[period];
  const start = startOf(period, now);
  const rows = rowsOfBlocks(blockSince(database, start), NO_BLOCK);
  const served = requests?.served(start, step, count);
  return activityIn(database, { start, step, count, stop: now, rows }).map((activity, i): TrendLine => {
    const line = { time: start + i * step, ...activity };
    if (served === undefined) return line;
    const { answers = 0, seconds } = served[i] ?? {};
    return { ...line, requests: answers, ...(seconds === undefined ? {} : { requestSeconds: seconds }) };
  });
}

/**
 * Sums the mesh's activity over one period.
 * @param stop end of the period, which may be shorter than its length.
 * @param end first block after it
 */
function sumOf(database: Database, period: Period, start: number, stop: number, end: number): PeriodSum {
  const rows = rowsOfBlocks(blockSince(database, start), end);
  const { step, count } = PERIODS[period];
  const [activity] = activityIn(database, { start, step: step * count, count: 1, stop, rows });
  return { time: start, ...(activity as Activity) };
}

function epochOf(database: Database, epoch: number, now: number): EpochTrend {
  const began = (number: number): EventRow | undefined =>
    newestAbout(database, "OfficeTaken", "epoch", String(number))[0];
  const [office, next] = [began(epoch), began(epoch + 1)];
  if (office === undefined) throw notFound(`committee of epoch ${epoch}`);
  const [start, stop] = [office.time, next?.time ?? Math.max(now, office.time + 1)];
  const rows = rowsOfBlocks(office.block, next?.block ?? NO_BLOCK);
  const [activity] = activityIn(database, { start, step: Math.max(1, stop - start), count: 1, stop, rows });
  return {
    epoch,
    time: start,
    ...(next === undefined ? {} : { until: stop }),
    seats: listOf(argsOf(office), "committee").length,
    ...(activity as Activity),
  };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  apply: applyToTrends,
  forgetAbove: forgetTrendsAbove,
  routes: [
    {
      path: "/trends",
      about: "Costs, ceremonies, missed duties, revocations and the age of revocation heads by intervals, oldest first",
      parameters: PARAMETERS,
      answer(context, query): Trends {
        const { database } = context;
        const office = newest(database, "OfficeTaken");
        const [period, time] = [query.required("period") as Period, presentOf(context)];
        const start = startOf(period, time);
        const { step, count } = PERIODS[period];
        return {
          items: trendsOf(context, period, time),
          sums: {
            now: sumOf(database, period, start, time, NO_BLOCK),
            before: sumOf(database, period, start - step * count, start, blockSince(database, start)),
          },
          ...(office === undefined ? {} : { epoch: numberOf(office.args, "epoch") }),
        };
      },
    },
    {
      path: "/missed-duties",
      about: "Missed duties in key ceremonies by validator: their number, and the newest one",
      parameters: PARAMETERS,
      answer(context, query): Page<MissedLine> {
        const { database } = context;
        const start = startOf(query.required("period") as Period, presentOf(context));
        const [first] = rowsOfBlocks(blockSince(database, start), 0);
        // With `max(time)`, SQLite takes `duty` from the same row, so it is the most recently missed duty.
        const items = database.all<MissedLine>(
          `SELECT account, count(*) AS missed, duty, max(time) AS time FROM missedDuties WHERE id >= ?
           GROUP BY account ORDER BY missed DESC, account LIMIT ?`,
          first,
          MOST_VALIDATORS,
        );
        return { items };
      },
    },
    {
      path: "/trends/epochs/:epoch",
      about: "The same sums for an epoch, from the time at which its committee took office",
      missing: "no committee took office for the epoch",
      parameters: { epoch: EPOCH },
      answer: (context, query): EpochTrend => epochOf(context.database, query.number("epoch"), presentOf(context)),
    },
  ],
};
