/** Trends: costs, ceremonies, missed duties, revocations and heads over time; and two epochs side by side. */
import type { Page } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = { name: "trends", title: "Trends", group: "Health", order: 15, paths: ["/trends"] };

/** Periods by name: the length of an interval in seconds, and the number of intervals. */
export const PERIODS = {
  day: { title: "24 hours", step: 3_600, count: 24 },
  week: { title: "7 days", step: 21_600, count: 28 },
  month: { title: "30 days", step: 86_400, count: 30 },
} as const;
export type Period = keyof typeof PERIODS;

export interface Costs {
  readonly transactions: number;
  readonly gas: number;
  /** The fees in wei, as decimal text. */
  readonly wei: string;
  /** The part that does not recur: founding the mesh, joining and leaving, and registering devices. */
  readonly oneOffGas: number;
  readonly oneOffWei: string;
}

/** Activity in an interval or an epoch. */
export interface Activity extends Costs {
  /** Number of committees that took office. */
  readonly ceremonies: number;
  /** Average seconds from the start of a ceremony until its committee took office. */
  readonly ceremonySeconds?: number;
  readonly missedDuties: number;
  /** Registered devices. */
  readonly registered: number;
  /** Revoked devices. */
  readonly revoked: number;
  /** Longest time without a new revocation head; undefined if there was none before. */
  readonly headSeconds?: number;
}

export interface PeriodSum extends Activity {
  /** Start, seconds since 1970. */
  readonly time: number;
}

export interface TrendLine extends Activity {
  /** Start of the interval, seconds since 1970. */
  readonly time: number;
  /** Certificate requests that the validators answered, and their average time; only with `--metrics`. */
  readonly requests?: number;
  readonly requestSeconds?: number;
}

export interface Trends extends Page<TrendLine> {
  /** Sums over the period, and over the one before it, which has the same length. */
  readonly sums: { readonly now: PeriodSum; readonly before: PeriodSum };
  /** The epoch in office; undefined before the first. */
  readonly epoch?: number;
}

export interface MissedLine {
  readonly account: string;
  readonly missed: number;
  /** The most recently missed duty. */
  readonly duty: string;
  readonly time: number;
}

export interface EpochTrend extends Activity {
  readonly epoch: number;
  readonly time: number;
  /** Undefined until the epoch ends. */
  readonly until?: number;
  readonly seats: number;
}
