import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { ether } from "../../web/format.js";
import { Badge, Card, Facts, Link, Loaded, Time, Title } from "../../web/parts.js";
import { type Column, LongTable } from "../../web/table.js";
import { STATE_TONES } from "./parts.js";
import type { Pool, RoundLine } from "./view.js";

const COLUMNS: readonly Column<RoundLine>[] = [
  {
    title: "Epoch",
    sort: "",
    width: 0.6,
    cell: ({ epoch }) => <Link kind="epoch" value={String(epoch)} label={`Epoch ${epoch}`} />,
  },
  { title: "State", width: 1.2, cell: ({ state }) => <Badge tone={STATE_TONES[state]}>{state}</Badge> },
  { title: "Measured", isNumber: true, width: 0.8, cell: ({ sampled }) => sampled },
  { title: "Committed", isNumber: true, width: 0.8, cell: ({ committed }) => committed },
  { title: "Reported", isNumber: true, width: 0.8, cell: ({ reported }) => reported },
  { title: "Last step", width: 1.4, cell: ({ source }) => <Time at={source.time} /> },
  { title: "Transaction", width: 1.3, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

export function Page(): JSX.Element {
  const pool = useData<Pool>("/service");
  const list = useTable<RoundLine>("/rounds");
  return (
    <>
      <Title>Service</Title>
      <p class="lead">
        In each epoch the committee probes the candidates. Members then report independently how well candidates
        answered, and how well the other members performed. The medians of the reports determine the candidates' weights
        in the next draw and the rewards of the committee.
      </p>
      <Card title="Reward pool">
        <Loaded of={pool} what="the reward pool">
          {({ rewardBps, paidIn, unallotted, owed, claimed }) => (
            <Facts
              list={
                rewardBps === 0
                  ? [["Rewards", "disabled in this mesh"]]
                  : [
                      ["Paid in by registrars", ether(paidIn)],
                      ["Claimed by validators", ether(claimed)],
                      ["Unclaimed", ether(owed)],
                      [
                        "Available for future epochs",
                        `${ether(unallotted)}, of which an epoch pays at most ${rewardBps / 100}%`,
                      ],
                    ]
              }
            />
          )}
        </Loaded>
      </Card>
      <Card title="Measurements">
        <LongTable
          label="Measurements"
          columns={COLUMNS}
          keyOf={({ epoch }) => epoch}
          list={list}
          empty="There have been no measurements yet."
          filters={["account"]}
        />
      </Card>
    </>
  );
}
