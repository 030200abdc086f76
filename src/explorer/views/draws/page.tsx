import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { count, span } from "../../web/format.js";
import { Badge, Card, Empty, Facts, From, Hex, Link, Loaded, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import { isNobody } from "../../wording.js";
import { Rotation } from "../overview/parts.js";
import type { Overview } from "../overview/view.js";
import { Measured } from "../service/parts.js";
import { EpochGrid, Member } from "./parts.js";
import { WeightRule } from "./weight.js";
import type { DrawnMember, EpochDetail, EpochLine, Outcome, Reversion, Turn } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/epochs" ? <All /> : <One epoch={parameters["epoch"] ?? ""} />;
}

const NOBODY = <span class="quiet">nobody</span>;
/** Number of members that a cell of the list names. */
const NAMED = 3;

function Members({ accounts }: { accounts: readonly string[] | undefined }): JSX.Element {
  if (accounts === undefined) return <span class="quiet">no earlier epoch</span>;
  if (accounts.length === 0) return NOBODY;
  return (
    <>
      {accounts.slice(0, NAMED).map((account) => (
        <span key={account} class="block">
          <Member account={account} />
        </span>
      ))}
      {accounts.length > NAMED ? <span class="block quiet">and {accounts.length - NAMED} more</span> : null}
    </>
  );
}

const COLUMNS: readonly Column<EpochLine>[] = [
  { title: "Epoch", width: 0.6, cell: ({ epoch }) => <Link kind="epoch" value={String(epoch)} /> },
  { title: "In office since", sort: "", width: 1.9, cell: ({ source }) => <Time at={source.time} /> },
  { title: "How", width: 1.4, cell: ({ how }) => <Badge tone={how === "went back" ? "warning" : "good"}>{how}</Badge> },
  { title: "Joined", width: 1.5, cell: ({ joined }) => <Members accounts={joined} /> },
  { title: "Left", width: 1.5, cell: ({ left }) => <Members accounts={left} /> },
  {
    title: "Rotation took",
    isNumber: true,
    cell: ({ handoverSeconds: took }) => (took === undefined ? <span class="quiet">none</span> : span(took)),
  },
  {
    title: "Seats",
    isNumber: true,
    width: 0.8,
    cell: ({ seats, emptySeats }) => (emptySeats === 0 ? seats : `${seats - emptySeats} of ${seats}`),
  },
  {
    title: "Ceremony",
    width: 0.8,
    cell: ({ ceremony }) => <Link kind="ceremony" value={ceremony} />,
  },
  { title: "Transaction", width: 1.3, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

function All(): JSX.Element {
  const list = useTable<EpochLine>("/epochs");
  const office = useData<Overview>("/overview").value?.office;
  return (
    <>
      <Title>Epochs</Title>
      <p class="lead">
        Each epoch has a committee. At its end a rotation begins: an unpredictable beacon draws the next committee by
        weight from all candidates, and the keys are handed over.
      </p>
      {office === undefined ? null : (
        <p class="answer">
          <Rotation office={office} />
        </p>
      )}
      <EpochGrid />
      <LongTable
        label="Epochs"
        columns={COLUMNS}
        keyOf={({ epoch }) => epoch}
        list={list}
        empty="No committee was in office yet."
        filters={["account"]}
      />
    </>
  );
}

function One({ epoch }: { epoch: string }): JSX.Element {
  const detail = useData<EpochDetail>(`/epochs/${epoch}`);
  const previous = useData<EpochDetail>(Number(epoch) > 1 ? `/epochs/${Number(epoch) - 1}` : undefined).value?.office;
  return (
    <>
      <Title kind="Epoch">{epoch}</Title>
      <Loaded of={detail} what="the epoch">
        {({ office, turn }) => (
          <>
            <Card title="Office">
              {office === undefined ? (
                <Empty>The committee of this epoch is not in office yet.</Empty>
              ) : (
                <Facts
                  list={[
                    ["Selection", <Selection office={office} />],
                    [
                      "Keys",
                      `generation ${office.generation}${previous?.generation === office.generation ? ", unchanged" : ""}`,
                    ],
                    ["Public key (Ed25519)", <Hex value={office.edKey} />],
                    [
                      "Ceremony",
                      <Link kind="ceremony" value={office.ceremony} label={`Ceremony ${office.ceremony}`} />,
                    ],
                    [
                      "Committee",
                      office.committee.map((account, i) => (
                        <span key={i} class="block">
                          <span class="quiet">seat {i + 1}</span>{" "}
                          {isNobody(account) ? "is empty" : <Link kind="validator" value={account} label={account} />}
                        </span>
                      )),
                    ],
                    office.joined !== undefined && ["Joined", <Accounts accounts={office.joined} />],
                    office.left !== undefined && ["Left", <Accounts accounts={office.left} />],
                    [
                      "In office since",
                      <>
                        <Time at={office.source.time} />, <From source={office.source} />
                      </>,
                    ],
                    [
                      "Until",
                      office.ended === undefined ? (
                        "now in office"
                      ) : (
                        <>
                          <Time at={office.ended.time} />, <From source={office.ended} />
                        </>
                      ),
                    ],
                    office.endedBy !== undefined && ["Ended early", <Reverted {...office.endedBy} />],
                  ]}
                />
              )}
            </Card>
            {turn === undefined ? (
              <Card title="The draw">
                <Empty>
                  {office?.how === "drawn" ? "The explorer's index begins after this draw." : "There was no draw."}
                </Empty>
              </Card>
            ) : (
              <Draw turn={turn} isUnused={office !== undefined && office.how !== "drawn"} />
            )}
            {office === undefined ? null : <Measured epoch={epoch} />}
          </>
        )}
      </Loaded>
    </>
  );
}

const SELECTIONS: Readonly<Record<EpochLine["how"], string>> = {
  "key generation": "The first committee, from the list of the genesis.",
  drawn: "Drawn by weight.",
  "went back": "Office went back to the previous committee.",
  "re-key": "The committee in office replaced the group keys.",
  recovery: "The root CA named these members in a recovery.",
  move: "The committee stayed in office when the mesh moved to new contracts.",
};

function Selection({ office: { how, beganBy } }: { office: NonNullable<EpochDetail["office"]> }): JSX.Element {
  return beganBy === undefined ? <>{SELECTIONS[how]}</> : <Reverted {...beganBy} />;
}

function Reverted({ failed, restored, probation }: Reversion): JSX.Element {
  const epoch = (number: number): JSX.Element => <Link kind="epoch" value={String(number)} label={`epoch ${number}`} />;
  return (
    <>
      Office went back to the committee of {epoch(restored)}, since that of {epoch(failed)} failed its probation: it did
      not post{" "}
      {probation === undefined ? (
        "the required revocation head in time"
      ) : (
        <>
          revocation head {count(probation.head)} by <Time at={probation.until} />
        </>
      )}
      .
    </>
  );
}

function Accounts({ accounts }: { accounts: readonly string[] }): JSX.Element {
  if (accounts.length === 0) return NOBODY;
  return (
    <>
      {accounts.map((account) => (
        <span key={account} class="block">
          <Link kind="validator" value={account} label={account} />
        </span>
      ))}
    </>
  );
}

const DRAWN: readonly Column<DrawnMember>[] = [
  { title: "Place", isNumber: true, width: 0.5, cell: ({ place }) => place },
  { title: "Validator", width: 1.6, cell: ({ account }) => <Link kind="validator" value={account} /> },
  { title: "Weight", isNumber: true, cell: ({ weight }) => count(weight) },
  { title: "Chance for this place", isNumber: true, cell: ({ chance }) => `${(100 * chance).toFixed(1)}%` },
  { title: "Result", width: 2.2, cell: (member) => <Result {...member} /> },
];

function Result(result: Outcome): JSX.Element {
  if (result.outcome === "seated") return <Badge tone="good">took seat {result.seat}</Badge>;
  if (result.outcome !== "missed") return <span class="quiet">{UNSEATED[result.outcome]}</span>;
  return (
    <span>
      <Badge tone="bad">took no seat</Badge> {result.reason}
    </span>
  );
}

const UNSEATED = { "not drawn": "reserve, not needed", pending: "not decided yet", unused: "draw not used" } as const;

function Draw({ turn, isUnused }: { turn: Turn; isUnused: boolean }): JSX.Element {
  const { seats, candidates, totalWeight, frozen, frozenBlock, prevrandao, beacon, drawn } = turn;
  return (
    <>
      <Card title="The draw">
        <p>
          {isUnused
            ? "This draw was not used: the committee came into office in another way."
            : beacon === undefined
              ? "The weights are locked. The beacon, which determines the result, has not been posted yet."
              : `The beacon determines an order of all ${count(candidates)} candidates. The first ${seats} are invited; a candidate that does not accept is replaced by the next one in this order.`}
        </p>
        <Facts
          list={[
            ["Weights locked", <From source={frozen} />],
            ["Candidates", `${count(candidates)}, with a total weight of ${count(totalWeight)}`],
            [
              "Freshness",
              <>
                block <Link kind="block" value={String(frozenBlock)} />, prevrandao{" "}
                <code class="break">{prevrandao}</code>
              </>,
            ],
            beacon !== undefined && ["Beacon", <Hex value={beacon.value} />],
            beacon !== undefined && [
              "Derived from",
              <>
                <code class="break">{beacon.previous}</code> and the committee's signature
              </>,
            ],
            beacon !== undefined && ["Posted", <From source={beacon.source} />],
          ]}
        />
      </Card>
      <Card title="Order of the draw, replayed">
        <Table
          label="Order of the draw"
          columns={DRAWN}
          keyOf={({ place }) => place}
          items={drawn}
          empty={isUnused ? "No beacon was posted." : "The order is known when the beacon is posted."}
        />
        <WeightRule />
      </Card>
    </>
  );
}
