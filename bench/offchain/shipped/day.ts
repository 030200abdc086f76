/** The processor time of each validator in a day, as a sum of sampled activities. */
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { median } from "../../ratio.js";
import { processorTime } from "../processor-time.js";
import { VALIDATORS } from "../stored-records.js";
import { DAY, pidsOf } from "./mesh.js";

/** Milliseconds of processor time, for each validator. */
export type Cost = readonly number[];

export interface Activity {
  readonly name: string;
  /** Of one occurrence. */
  readonly cost: Cost;
  readonly timesADay: number;
}

const each = (value: (i: number) => number): Cost => VALIDATORS.map((_, i) => value(i));

export const sumOf = (...terms: readonly (readonly [times: number, cost: Cost])[]): Cost =>
  each((i) => terms.reduce((sum, [times, cost]) => sum + times * (cost[i] as number), 0));

export const medianOf = (costs: readonly Cost[]): Cost => each((i) => median(costs.map((cost) => cost[i] as number)));

/** Spreads a cost over the validators. Clients choose them at random, which evens out in a day but not in a sample. */
export const evenly = (cost: Cost): Cost => each(() => cost.reduce((sum, time) => sum + time) / cost.length);

/** Returns all processor time that the validators use while `work` runs. */
export async function costOf(local: LocalMesh, work: () => Promise<unknown>): Promise<Cost> {
  const now = (): Promise<Cost> => Promise.all(pidsOf(local).map(processorTime));
  const before = await now();
  await work();
  return sumOf([1, await now()], [-1, before]);
}

const coresOf = ({ cost, timesADay }: Activity, validator: number): number =>
  (Math.max(0, cost[validator] as number) * timesADay) / 1000 / DAY;

/**
 * Returns the cores of the busiest validator, and prints them by activity.
 * @param others are printed, but not counted
 */
export function busiestCores(activities: readonly Activity[], others: readonly Activity[]): number {
  const totals = each((i) => activities.reduce((sum, activity) => sum + coresOf(activity, i), 0));
  const busiest = totals.indexOf(Math.max(...totals));
  const print = (activity: Activity): void => {
    const { name, cost, timesADay } = activity;
    const [times, time] = [Math.round(timesADay).toLocaleString("en-US"), (cost[busiest] as number).toFixed(2)];
    console.error(`  ${coresOf(activity, busiest).toFixed(4)} ${times.padStart(10)} x ${time.padStart(9)} ms  ${name}`);
  };
  console.error(`cores of the validators: ${totals.map((cores) => cores.toFixed(4)).join(", ")}; the busiest has`);
  activities.toSorted((a, b) => coresOf(b, busiest) - coresOf(a, busiest)).forEach(print);
  console.error("not counted:");
  others.forEach(print);
  return totals[busiest] as number;
}
