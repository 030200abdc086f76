import type { JSX } from "preact";

import { Bars, type BarsProps, thousands } from "../../web/bars.js";
import { useData } from "../../web/data.js";
import { capital, count, ether, plural } from "../../web/format.js";
import { TRANSACTION_COLUMNS } from "../../web/lines.js";
import { Badge, Card, Empty, Loaded, Title } from "../../web/parts.js";
import { type Column, Table } from "../../web/table.js";
import type { GasDay, GasReport, GasShare } from "./view.js";

export function Page(): JSX.Element {
  const report = useData<GasReport>("/gas");
  return (
    <>
      <Title>Gas</Title>
      <p class="lead">Costs of all transactions to the mesh's contracts, by day (UTC) and purpose.</p>
      <Loaded of={report} what="the report">
        {({ today, days, largest }) => (
          <>
            <Card title="Today" aside={<strong>{costIn(today.shares)}</strong>}>
              <Shares day={today} />
            </Card>
            <Card title="By day">
              {days.length === 0 ? (
                <Empty>There have been no transactions in the last 30 days.</Empty>
              ) : (
                <Bars label="Gas by day" points={pointsOf(days)} step={DAY} format={thousands} />
              )}
              <Table
                label="Gas by day"
                columns={[
                  { title: "Day", cell: ({ start }: GasDay) => new Date(1000 * start).toISOString().slice(0, 10) },
                  { title: "Gas", isNumber: true, cell: ({ gas }) => count(gas) },
                  { title: "Fees", isNumber: true, cell: ({ shares }) => ether(feesOf(shares)) },
                  {
                    title: "Of which one-off",
                    isNumber: true,
                    width: 2,
                    cell: ({ shares }) => costIn(shares.filter(({ isOneOff }) => isOneOff)),
                  },
                  {
                    title: "Main purpose",
                    width: 2,
                    cell: ({ shares }) =>
                      shares
                        .slice(0, 2)
                        .map(({ purpose }) => purpose)
                        .join(", "),
                  },
                ]}
                keyOf={({ start }) => start}
                items={days}
              />
            </Card>
            <Card title="Most expensive transactions today">
              <Table
                label="Most expensive transactions"
                columns={TRANSACTION_COLUMNS}
                keyOf={({ hash }) => hash}
                items={largest}
                empty="There have been no transactions today."
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

const DAY = 86_400;
/** Minimum number of days in the chart, even for a younger mesh. */
const LEAST_DAYS = 14;

/**
 * Returns the chart's points, one for each day.
 * @param days newest first; those without transactions are omitted
 */
function pointsOf(days: readonly GasDay[]): BarsProps["points"] {
  const gas = new Map(days.map((day) => [day.start, day.gas]));
  const newest = days[0]?.start ?? 0;
  const count = Math.max(LEAST_DAYS, 1 + (newest - (days.at(-1)?.start ?? newest)) / DAY);
  return Array.from({ length: count }, (_, i) => {
    const time = newest - (count - 1 - i) * DAY;
    return { time, value: gas.get(time) ?? 0 };
  });
}

function feesOf(shares: readonly GasShare[]): string {
  return shares.reduce((sum, { wei }) => sum + BigInt(wei), 0n).toString();
}

/** Formats the total cost, such as "0.04 ETH, 35,911,871 gas". */
function costIn(shares: readonly GasShare[]): string {
  return `${ether(feesOf(shares))}, ${count(shares.reduce((sum, { gas }) => sum + gas, 0))} gas`;
}

function percent(part: number, whole: number): string {
  const share = (100 * part) / Math.max(1, whole);
  return share > 0 && share < 1 ? "< 1%" : `${Math.round(share)}%`;
}

function Shares({ day: { shares, gas } }: { day: GasDay }): JSX.Element {
  const columns: readonly Column<GasShare>[] = [
    {
      title: "Purpose",
      width: 1.6,
      cell: ({ purpose, isOneOff }) => (
        <>
          {capital(purpose)} {isOneOff ? <Badge tone="note">one-off</Badge> : null}
        </>
      ),
    },
    {
      title: "Share",
      width: 2,
      cell: ({ gas: part, purpose }) => (
        <span class="meter">
          <meter min={0} max={gas} value={part} aria-label={purpose} /> {percent(part, gas)}
        </span>
      ),
    },
    { title: "Gas", isNumber: true, cell: ({ gas: part }) => count(part) },
    { title: "Transactions", isNumber: true, cell: ({ transactions }) => count(transactions) },
    { title: "Fees", isNumber: true, cell: ({ wei }) => ether(wei) },
  ];
  if (shares.length === 0) return <Empty>There have been no transactions today.</Empty>;
  return (
    <>
      <p>
        {plural(
          shares.reduce((sum, { transactions }) => sum + transactions, 0),
          "transaction",
        )}{" "}
        so far. Recurring costs: <strong>{costIn(shares.filter(({ isOneOff }) => !isOneOff))}</strong>. One-off costs:{" "}
        <strong>{costIn(shares.filter(({ isOneOff }) => isOneOff))}</strong>.
      </p>
      <Table label="Gas of today by purpose" columns={columns} keyOf={({ purpose }) => purpose} items={shares} />
    </>
  );
}
