/** Performance data on the pages of validators and epochs. */
import type { JSX } from "preact";

import { CLASSES } from "../../../base/statements/classes.js";
import { presentViews, useData } from "../../web/data.js";
import { ether } from "../../web/format.js";
import { Badge, Card, Empty, Facts, From, Link, Loaded, Time } from "../../web/parts.js";
import { type Column, Table } from "../../web/table.js";
import { isNobody } from "../../wording.js";
import type { CandidateMeasured, RoundOf, RoundState, SeatMeasured, ServedEpoch, ServiceOf } from "./view.js";

export const STATE_TONES: Readonly<Record<RoundState, "good" | "note" | "warning">> = {
  commitments: "note",
  reports: "note",
  "to be settled": "note",
  measured: "good",
  "too few reports": "warning",
};

/** Shows a quality or reputation value on its scale: "12 of 15". */
export function Class({ value }: { value: number }): JSX.Element {
  return (
    <>
      {value} <span class="quiet">of {CLASSES.best}</span>
    </>
  );
}

const SERVED: readonly Column<ServedEpoch>[] = [
  {
    title: "Epoch",
    cell: ({ epoch }) => <Link kind="epoch" value={String(epoch)} label={`Epoch ${epoch}`} />,
  },
  { title: "Participation", isNumber: true, cell: ({ participated }) => <Class value={participated} /> },
  { title: "Reputation afterwards", isNumber: true, cell: ({ score }) => <Class value={score} /> },
  { title: "Earned", isNumber: true, cell: ({ earned }) => (earned === "0" ? "nothing" : ether(earned)) },
  { title: "Transaction", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

/** Performance of a validator; absent if the mesh has no measurements. */
export function Service({ account }: { account: string }): JSX.Element | null {
  const isPresent = presentViews.value?.has("service") === true;
  const service = useData<ServiceOf>(isPresent ? `/service-of/${account}` : undefined);
  if (!isPresent) return null;
  return (
    <Card title="Service">
      <Loaded of={service} what="its performance">
        {({ quality, reputation, earned, owed, items }) => (
          <>
            <Facts
              list={[
                ["Quality", <Class value={quality} />],
                ["Reputation", <Class value={reputation} />],
                ["Earned", `${ether(earned)}, of which ${ether(owed)} are unclaimed`],
              ]}
            />
            <Table
              label="Epochs in office"
              columns={SERVED}
              keyOf={({ epoch }) => epoch}
              items={items}
              empty="It has not been in office in a measured epoch."
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

const SEATS: readonly Column<SeatMeasured>[] = [
  { title: "Seat", isNumber: true, width: 0.5, cell: ({ seat }) => seat },
  { title: "Validator", width: 1.6, cell: ({ account }) => <Link kind="validator" value={account} /> },
  { title: "Participation", isNumber: true, cell: ({ participated }) => <Class value={participated} /> },
  {
    title: "Report",
    cell: ({ account, reported }) =>
      isNobody(account) ? "" : <Badge tone={reported ? "good" : "warning"}>{reported ? "given" : "missing"}</Badge>,
  },
];

const CANDIDATES: readonly Column<CandidateMeasured>[] = [
  { title: "Candidate", width: 1.6, cell: ({ account }) => <Link kind="validator" value={account} /> },
  { title: "Quality afterwards", isNumber: true, cell: ({ quality }) => <Class value={quality} /> },
];

/** Measurements of an epoch; absent if the mesh has none. */
export function Measured({ epoch }: { epoch: string }): JSX.Element | null {
  const isPresent = presentViews.value?.has("service") === true;
  const found = useData<RoundOf>(isPresent ? `/rounds/${epoch}` : undefined);
  if (!isPresent) return null;
  return (
    <Card title="Measurements">
      <Loaded of={found} what="the measurement">
        {({ round }) => {
          if (round === undefined) return <Empty>There are no reports for this epoch.</Empty>;
          const { state, committed, reported, commitDeadline, revealDeadline, source, seats, candidates } = round;
          return (
            <>
              <Facts
                list={[
                  ["State", <Badge tone={STATE_TONES[state]}>{state}</Badge>],
                  ["Reports", `${reported} of ${committed} commitments`],
                  state === "commitments" && ["Commitments until", <Time at={commitDeadline} />],
                  state === "reports" && ["Reports until", <Time at={revealDeadline} />],
                  ["Last step", <From source={source} />],
                ]}
              />
              {state === "measured" ? (
                <>
                  <Table label="Seats" columns={SEATS} keyOf={({ seat }) => seat} items={seats} />
                  <Table label="Candidates" columns={CANDIDATES} keyOf={({ account }) => account} items={candidates} />
                </>
              ) : null}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
