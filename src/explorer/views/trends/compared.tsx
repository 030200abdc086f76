/** Two periods or epochs side by side, with the change from the first to the second. */
import type { JSX } from "preact";

import { count, ether, span } from "../../web/format.js";
import { Table } from "../../web/table.js";
import type { Activity } from "./view.js";

export interface Measure<T> {
  readonly title: string;
  readonly of: (one: T) => JSX.Element | string;
  /** Returns the numeric value from which the difference is computed, if there is one. */
  readonly number?: (one: T) => number | undefined;
}

export const seconds = (value: number | undefined): string => (value === undefined ? "none" : span(value));

export const COSTS: readonly Measure<Activity>[] = [
  { title: "Fees", of: ({ wei }) => ether(wei), number: ({ wei }) => Number(wei) },
  { title: "Gas", of: ({ gas }) => count(gas), number: ({ gas }) => gas },
  { title: "Gas of one-off costs", of: ({ oneOffGas }) => count(oneOffGas), number: ({ oneOffGas }) => oneOffGas },
  { title: "Transactions", of: ({ transactions }) => count(transactions), number: ({ transactions }) => transactions },
];

export const SERVICE: readonly Measure<Activity>[] = [
  {
    title: "Missed duties in key ceremonies",
    of: ({ missedDuties }) => count(missedDuties),
    number: ({ missedDuties }) => missedDuties,
  },
  { title: "Registered devices", of: ({ registered }) => count(registered), number: ({ registered }) => registered },
  { title: "Revoked devices", of: ({ revoked }) => count(revoked), number: ({ revoked }) => revoked },
  {
    title: "Oldest revocation head",
    of: ({ headSeconds }) => seconds(headSeconds),
    number: ({ headSeconds }) => headSeconds,
  },
];

function difference<T>({ number }: Measure<T>, first: T, second: T): string {
  const [from, to] = [number?.(first), number?.(second)];
  if (from === undefined || to === undefined) return "";
  if (from === to) return "same";
  if (from === 0) return "new";
  const percent = Math.round((100 * (to - from)) / from);
  return `${percent > 0 ? "+" : percent < 0 ? "−" : "±"}${count(Math.abs(percent))}%`;
}

export function Compared<T>({
  label,
  titles,
  first,
  second,
  measures,
}: {
  label: string;
  titles: readonly [first: string, second: string];
  first: T;
  second: T;
  measures: readonly Measure<T>[];
}): JSX.Element {
  return (
    <Table
      label={label}
      columns={[
        { title: "Measure", width: 1.6, cell: ({ title }: Measure<T>) => title },
        { title: titles[0], isNumber: true, cell: ({ of }) => of(first) },
        { title: titles[1], isNumber: true, cell: ({ of }) => of(second) },
        { title: "Change", isNumber: true, width: 0.7, cell: (measure) => difference(measure, first, second) },
      ]}
      keyOf={({ title }) => title}
      items={measures}
    />
  );
}
