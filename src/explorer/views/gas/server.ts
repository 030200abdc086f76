/** Sums up the gas of the mesh's transactions by day (UTC) and purpose. */
import { FEES, inWei } from "../../fees.js";
import { wholeNumber } from "../../parameters.js";
import { ONE_OFF } from "../../purposes.js";
import { type TransactionRow, transactionLine } from "../../records.js";
import type { ViewServer } from "../../view.js";
import { type GasDay, type GasReport, manifest } from "./view.js";

const DAY = 86_400;
const MAXIMUM_DAYS = 366;
const DEFAULT_DAYS = 30;
const LARGEST = 10;

interface Sum {
  readonly day: number;
  readonly purpose: string;
  readonly transactions: number;
  readonly gas: number;
  readonly gwei: number;
}

function dayOf(day: number, sums: readonly Sum[]): GasDay {
  const shares = sums
    .map(({ purpose, transactions, gas, gwei }) => ({
      purpose,
      isOneOff: ONE_OFF.some((one) => one === purpose),
      transactions,
      gas,
      wei: inWei(gwei).toString(),
    }))
    .toSorted((a, b) => b.gas - a.gas);
  return { start: day * DAY, gas: sums.reduce((sum, { gas }) => sum + gas, 0), shares };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/gas",
      about: "Gas and fees by day (UTC) and purpose, and today's most expensive transactions",
      parameters: {
        days: wholeNumber(`number of days, at most ${MAXIMUM_DAYS}`, { otherwise: String(DEFAULT_DAYS) }),
      },
      answer({ database, now }, query): GasReport {
        const days = Math.min(query.number("days"), MAXIMUM_DAYS);
        const today = Math.floor(now() / DAY);
        const sums = database.all<Sum>(
          `SELECT day, purpose, count(*) AS transactions, sum(gasUsed) AS gas, ${FEES}
           FROM transactions WHERE day > ? GROUP BY day, purpose ORDER BY day DESC`,
          today - days,
        );
        const found = [...new Set(sums.map(({ day }) => day))];
        const largest = database.all<TransactionRow>(
          "SELECT * FROM transactions WHERE day = ? ORDER BY gasUsed DESC, id DESC LIMIT ?",
          today,
          LARGEST,
        );
        return {
          days: found.map((day) =>
            dayOf(
              day,
              sums.filter((sum) => sum.day === day),
            ),
          ),
          today: dayOf(
            today,
            sums.filter((sum) => sum.day === today),
          ),
          largest: largest.map(transactionLine),
        };
      },
    },
  ],
};
