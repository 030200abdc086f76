import type { JSX } from "preact";

import { Bars, type BarsProps, thousands } from "../../web/bars.js";
import { useData } from "../../web/data.js";
import { count, ether, plural, span } from "../../web/format.js";
import { useListParameters } from "../../web/list-parameters.js";
import { Card, Empty, Facts, Folded, Link, Loaded, Time, Title } from "../../web/parts.js";
import { type Column, Table } from "../../web/table.js";
import { Downloads } from "../../web/toolbar.js";
import { Epochs } from "./epochs.js";
import { COSTS, Compared, type Measure, SERVICE } from "./compared.js";
import { type MissedLine, PERIODS, type Period, type PeriodSum, type TrendLine, type Trends } from "./view.js";
import type { Page as List } from "../../lines.js";

const ETHER = 1e18;

interface Chart extends Pick<BarsProps, "label" | "isWhole"> {
  readonly title: string;
  /** Formats the values on the axis. Undefined for durations, whose unit is chosen automatically. */
  readonly format?: BarsProps["format"];
  readonly value: (line: TrendLine) => number | undefined;
  readonly empty: string;
}

const CHARTS: readonly Chart[] = [
  {
    title: "Gas",
    label: "Gas of the mesh's transactions",
    value: ({ gas }) => gas,
    format: thousands,
    empty: "There have been no transactions.",
  },
  {
    title: "Fees in ETH",
    label: "Fees of the mesh's transactions in ETH",
    value: ({ wei }) => Number(wei) / ETHER,
    format: (value) => String(Number(value.toPrecision(3))),
    empty: "No fees have been paid.",
  },
  {
    title: "Duration of key ceremonies",
    label: "Average duration of key ceremonies",
    value: ({ ceremonySeconds }) => ceremonySeconds,
    empty: "No committee has taken office.",
  },
  {
    title: "Age of the revocation head",
    label: "Longest time without a new revocation head",
    value: ({ headSeconds }) => headSeconds,
    empty: "There are no revocation heads.",
  },
  {
    title: "Missed duties",
    label: "Missed duties in key ceremonies",
    value: ({ missedDuties }) => missedDuties,
    format: thousands,
    isWhole: true,
    empty: "No validator has missed a duty in a key ceremony.",
  },
  {
    title: "Revocations",
    label: "Revoked devices",
    value: ({ revoked }) => revoked,
    format: thousands,
    isWhole: true,
    empty: "No devices have been revoked.",
  },
];

const NO_REQUESTS = "Validators have answered no certificate requests while the explorer read their metrics.";

/** Charts that are shown only if the explorer reads validators' metrics. */
const REQUEST_CHARTS: readonly Chart[] = [
  {
    title: "Certificate requests",
    label: "Certificate requests that validators answered",
    value: ({ requests }) => requests,
    format: thousands,
    isWhole: true,
    empty: NO_REQUESTS,
  },
  {
    title: "Time to answer a certificate request",
    label: "Average time to answer a certificate request in milliseconds",
    value: ({ requestSeconds }) => requestSeconds && 1_000 * requestSeconds,
    format: (value) => `${Number(value.toPrecision(3))} ms`,
    empty: NO_REQUESTS,
  },
];

const utc = (time: number): string => new Date(1000 * time).toISOString().slice(0, 16).replace("T", " ");
const seconds = (value: number | undefined): string => (value === undefined ? "–" : span(value));

const COLUMNS: readonly Column<TrendLine>[] = [
  { title: "From (UTC)", width: 1.9, cell: ({ time }) => utc(time) },
  { title: "Gas", isNumber: true, cell: ({ gas }) => count(gas) },
  { title: "Fees", isNumber: true, width: 1.3, cell: ({ wei }) => ether(wei) },
  { title: "One-off fees", isNumber: true, width: 1.3, cell: ({ oneOffWei }) => ether(oneOffWei) },
  { title: "Committees", isNumber: true, width: 1.2, cell: ({ ceremonies }) => count(ceremonies) },
  { title: "Duration", isNumber: true, cell: ({ ceremonySeconds }) => seconds(ceremonySeconds) },
  { title: "Missed", isNumber: true, width: 0.8, cell: ({ missedDuties }) => count(missedDuties) },
  { title: "Revoked", isNumber: true, cell: ({ revoked }) => count(revoked) },
  { title: "Oldest head", isNumber: true, cell: ({ headSeconds }) => seconds(headSeconds) },
];

const REQUEST_COLUMNS: readonly Column<TrendLine>[] = [
  { title: "Requests", isNumber: true, cell: ({ requests }) => count(requests ?? 0) },
  {
    title: "Answer time",
    isNumber: true,
    cell: ({ requestSeconds }) =>
      requestSeconds === undefined ? "–" : `${count(Math.round(1_000 * requestSeconds))} ms`,
  },
];
const hasRequests = ([line]: readonly TrendLine[]): boolean => line?.requests !== undefined;

const MISSED: readonly Column<MissedLine>[] = [
  { title: "Validator", width: 2, cell: ({ account }) => <Link kind="validator" value={account} /> },
  { title: "Missed duties", isNumber: true, cell: ({ missed }) => count(missed) },
  { title: "Last one", width: 3, cell: ({ duty }) => duty },
  { title: "Time", width: 1.5, cell: ({ time }) => <Time at={time} /> },
];

export function Page(): JSX.Element {
  const place = useListParameters({ names: ["period", "first", "second"] });
  const given = place.get("period");
  const period = given in PERIODS ? (given as Period) : "week";
  const trends = useData<Trends>(`/trends?period=${period}`);
  const missed = useData<List<MissedLine>>(`/missed-duties?period=${period}`);
  return (
    <>
      <Title>Trends</Title>
      <div class="toolbar" role="group" aria-label="Period">
        {(Object.keys(PERIODS) as Period[]).map((name) => (
          <button key={name} type="button" aria-pressed={name === period} onClick={() => place.set({ period: name })}>
            {PERIODS[name].title}
          </button>
        ))}
        <Downloads path={`/trends?period=${period}`} />
      </div>
      <Loaded of={trends} what="the trends">
        {({ items, sums, epoch }) => (
          <>
            <Changes sums={sums} period={period} />
            <Costs lines={items} period={period} />
            <div class="trends">
              {[...CHARTS, ...(hasRequests(items) ? REQUEST_CHARTS : [])].map((chart) => (
                <Trend key={chart.title} chart={chart} lines={items} period={period} />
              ))}
            </div>
            <Card title="Validators that missed duties" aside={<Downloads path={`/missed-duties?period=${period}`} />}>
              <Loaded of={missed} what="the missed duties">
                {({ items: list }) => (
                  <Table
                    label="Validators that missed duties"
                    columns={MISSED}
                    keyOf={({ account }) => account}
                    items={list}
                    empty={`No validator missed a duty in a key ceremony in the last ${PERIODS[period].title}.`}
                  />
                )}
              </Loaded>
            </Card>
            {epoch === undefined || epoch < 2 ? null : <Epochs newest={epoch} place={place} />}
            <Card title="Values">
              <Folded title="All values of the charts as a table">
                <Table
                  label="Values"
                  columns={hasRequests(items) ? [...COLUMNS, ...REQUEST_COLUMNS] : COLUMNS}
                  keyOf={({ time }) => time}
                  items={items.toReversed()}
                />
              </Folded>
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

const CHANGES: readonly Measure<PeriodSum>[] = [
  {
    title: "Committees that took office",
    of: ({ ceremonies }) => count(ceremonies),
    number: ({ ceremonies }) => ceremonies,
  },
  ...SERVICE,
  ...COSTS,
];

function Changes({ sums: { now, before }, period }: { sums: Trends["sums"]; period: Period }): JSX.Element {
  const { title } = PERIODS[period];
  const since = `${new Date(1000 * now.time).toISOString().slice(0, 16)}Z`;
  return (
    <Card title="What changed" aside={<a href={`/events?from=${since}`}>All events of the last {title}</a>}>
      <Compared
        label="What changed"
        titles={[`${title} before`, `Last ${title}`]}
        first={before}
        second={now}
        measures={CHANGES}
      />
    </Card>
  );
}

/** Shows the period's total cost, and the daily average excluding one-off costs. */
function Costs({ lines, period }: { lines: readonly TrendLine[]; period: Period }): JSX.Element {
  const wei = (key: "wei" | "oneOffWei"): bigint => lines.reduce((sum, line) => sum + BigInt(line[key]), 0n);
  const gas = (key: "gas" | "oneOffGas"): number => lines.reduce((sum, line) => sum + line[key], 0);
  // Average only from the first interval with a transaction, since the mesh may be younger than the period.
  const used = lines.slice(lines.findIndex(({ transactions }) => transactions > 0));
  const { step } = PERIODS[period];
  const days = Math.max(1, Math.round((used.length * step) / 86_400));
  const perDay = `${ether(((wei("wei") - wei("oneOffWei")) / BigInt(days)).toString())}, ${count(Math.round((gas("gas") - gas("oneOffGas")) / days))} gas`;
  return (
    <Card title={`Costs in the last ${PERIODS[period].title}`}>
      <Facts
        list={[
          ["In total", `${ether(wei("wei").toString())}, ${count(gas("gas"))} gas`],
          ["One-off costs", `${ether(wei("oneOffWei").toString())}, ${count(gas("oneOffGas"))} gas`],
          [
            used.length * step < 86_400 ? "Recurring costs so far, in less than a day" : "Recurring costs per day",
            days === 1 ? perDay : `${perDay}, average of ${plural(days, "day")}`,
          ],
        ]}
      />
      <p class="quiet">
        One-off costs are those of founding the mesh, certifying its keys, governance, joining and leaving, and
        registering devices.
      </p>
    </Card>
  );
}

/** Unit for durations of up to `most` seconds. */
function unitOf(most: number): { readonly name: string; readonly seconds: number } {
  if (most >= 7_200) return { name: "h", seconds: 3_600 };
  return most >= 120 ? { name: "min", seconds: 60 } : { name: "s", seconds: 1 };
}

function Trend({
  chart: { title, value, empty, format, ...props },
  lines,
  period,
}: {
  chart: Chart;
  lines: readonly TrendLine[];
  period: Period;
}): JSX.Element {
  const values = lines.map(value);
  const unit = unitOf(format === undefined ? Math.max(...values.map((one) => one ?? 0)) : 0);
  const points = lines.map(({ time }, i) => ({ time, value: values[i] && values[i] / unit.seconds }));
  const isEmpty = points.every((point) => (point.value ?? 0) === 0);
  return (
    <Card title={title}>
      {isEmpty ? (
        <Empty>{empty}</Empty>
      ) : (
        <Bars
          {...props}
          points={points}
          step={PERIODS[period].step}
          format={format ?? ((number) => `${number} ${unit.name}`)}
        />
      )}
    </Card>
  );
}
