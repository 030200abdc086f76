import type { JSX } from "preact";

import type { EventLine } from "../../lines.js";
import { useData, useTable } from "../../web/data.js";
import { capital, count, ether, plural } from "../../web/format.js";
import { EVENT_COLUMNS } from "../../web/lines.js";
import { Badge, Card, Countdown, Facts, Folded, From, Link, Loaded, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { now } from "../../web/settings.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import { LATE_SECONDS } from "../../wording.js";
import { Headline, TimelineChart } from "./chart.js";
import {
  type Attempt,
  type CeremonyDetail,
  type CeremonyLine,
  type Failure,
  type Phase,
  PHASE_TITLES,
} from "./view.js";

const TONES = {
  accept: "note",
  deal: "note",
  complain: "note",
  acknowledge: "note",
  active: "good",
  failed: "bad",
} as const;
const STEPS: readonly Phase[] = ["accept", "deal", "complain", "acknowledge", "active"];

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/ceremonies" ? <All /> : <One ceremony={parameters["ceremony"] ?? ""} />;
}

const COLUMNS: readonly Column<CeremonyLine>[] = [
  {
    title: "Ceremony",
    cell: ({ ceremony, kind }) => <Link kind="ceremony" value={ceremony} label={`${ceremony}: ${kind}`} />,
    width: 1.4,
  },
  {
    title: "State",
    width: 1.5,
    cell: ({ phase, ended, deadline }) => (
      <>
        <Badge tone={TONES[phase]}>{phase === "active" ? "succeeded" : PHASE_TITLES[phase]}</Badge>{" "}
        {ended === undefined && deadline > 0 ? (
          <>
            deadline <Countdown to={deadline} />
          </>
        ) : null}
      </>
    ),
  },
  { title: "Duration", sort: "duration", width: 2, cell: ({ words }) => capital(words) },
  {
    title: "Quorum",
    sort: "seats",
    isNumber: true,
    width: 0.8,
    cell: ({ seats, threshold }) => `${threshold} of ${seats}`,
  },
  { title: "Attempts", sort: "attempts", isNumber: true, width: 0.9, cell: ({ attempts }) => attempts },
  {
    title: "Failures",
    sort: "failures",
    width: 0.9,
    isNumber: true,
    cell: ({ failures }) => (failures === 0 ? "none" : <Badge tone="bad">{failures}</Badge>),
  },
  {
    title: "Began",
    sort: "",
    width: 2,
    cell: ({ started }) => (
      <>
        <Time at={started.time} /> <Link kind="transaction" value={started.hash} />
      </>
    ),
  },
];

function All(): JSX.Element {
  const list = useTable<CeremonyLine>("/ceremonies");
  return (
    <>
      <Title>Key ceremonies</Title>
      <p class="lead">
        In a ceremony the members of a committee create or hand over two shared keys, which no single member holds. The
        ledger records every step, and identifies and slashes members that cheat or do not respond.
      </p>
      <LongTable
        label="Ceremonies"
        columns={COLUMNS}
        keyOf={({ ceremony }) => ceremony}
        list={list}
        empty="There have been no ceremonies yet."
        filters={["account"]}
      />
    </>
  );
}

function One({ ceremony }: { ceremony: string }): JSX.Element {
  const detail = useData<CeremonyDetail>(`/ceremonies/${ceremony}`);
  const events = useTable<EventLine>(`/ceremonies/${ceremony}/events`);
  return (
    <>
      <Title kind="Ceremony">{ceremony}</Title>
      <Loaded of={detail} what="the ceremony">
        {(one) => (
          <>
            <Card title="Status">
              <Progress phase={one.phase} />
              <Facts
                list={[
                  ["Kind", capital(one.kind)],
                  [
                    "Now",
                    one.ended === undefined ? (
                      <>
                        {one.next}{" "}
                        {one.deadline > 0 ? (
                          <>
                            <strong>
                              Deadline <Countdown to={one.deadline} />
                            </strong>
                            <Overdue deadline={one.deadline} />
                          </>
                        ) : null}
                      </>
                    ) : (
                      one.next
                    ),
                  ],
                  ["Seats", `${one.seats}, of which ${one.threshold} are needed for a signature`],
                  ["Attempts", count(one.attempts)],
                  ["Slashed stake", <Fines attempts={one.list} />],
                  ["Gas used", count(one.gas)],
                  ["Started", <From source={one.started} />],
                  one.ended !== undefined && [
                    one.phase === "active" ? "Succeeded" : "Ended",
                    <From source={one.ended} />,
                  ],
                ]}
              />
            </Card>
            {one.list.slice(0, SHOWN_ATTEMPTS).map((attempt) => (
              <AttemptCard key={attempt.attempt} attempt={attempt} />
            ))}
            {one.list.slice(SHOWN_ATTEMPTS).map((attempt) => (
              <Folded key={attempt.attempt} title={`Attempt ${attempt.attempt}: ${outcome(attempt)}`}>
                <AttemptCard attempt={attempt} />
              </Folded>
            ))}
            <Card title="All events">
              <LongTable
                label="Events of the ceremony"
                columns={EVENT_COLUMNS}
                keyOf={({ id }) => id}
                list={events}
                filters={["account"]}
                isOldestFirst
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

/** Explains why a phase continues long after its deadline. */
function Overdue({ deadline }: { deadline: number }): JSX.Element | null {
  if (now.value <= deadline + LATE_SECONDS) return null;
  return (
    <>
      . Any account can end the phase now, but none has: validators that should do it are down, cannot reach the chain,
      or cannot pay for transactions.
    </>
  );
}

/** Number of attempts that are shown in full; older ones are folded. */
const SHOWN_ATTEMPTS = 2;

function outcome({ phase, failures }: Attempt): string {
  return `${phase === "failed" ? "failed" : PHASE_TITLES[phase].toLowerCase()}, ${plural(failures.length, "failure")}`;
}

/** Stake that each validator lost in all attempts. */
function Fines({ attempts }: { attempts: readonly Attempt[] }): JSX.Element {
  const fines = new Map<string, bigint>();
  for (const { account, cost } of attempts.flatMap(({ failures }) => failures)) {
    if (cost !== "0") fines.set(account, (fines.get(account) ?? 0n) + BigInt(cost));
  }
  if (fines.size === 0) return <>none</>;
  return (
    <>
      {[...fines].map(([account, cost]) => (
        <span key={account} class="block">
          <Link kind="validator" value={account} /> {ether(String(cost))}
        </span>
      ))}
    </>
  );
}

function Progress({ phase }: { phase: Phase }): JSX.Element {
  const at = STEPS.indexOf(phase);
  return (
    <ol class="steps" aria-label="Phases">
      {STEPS.map((step, i) => (
        <li
          key={step}
          class={i < at || phase === "active" ? "done" : i === at ? "now" : ""}
          aria-current={i === at ? "step" : undefined}
        >
          {PHASE_TITLES[step]}
        </li>
      ))}
    </ol>
  );
}

const FAILURES: readonly Column<Failure>[] = [
  {
    title: "Validator",
    cell: ({ account, seat }) => (
      <>
        {account === "" ? "unknown" : <Link kind="validator" value={account} />}{" "}
        {seat > 0 ? <span class="quiet">seat {seat}</span> : null}
      </>
    ),
    width: 1.4,
  },
  { title: "Problem", width: 3, cell: ({ words }) => capital(words) },
  { title: "Cost", isNumber: true, cell: ({ cost }) => (cost === "0" ? "nothing" : <strong>{ether(cost)}</strong>) },
  { title: "Transaction", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

function AttemptCard({ attempt }: { attempt: Attempt }): JSX.Element {
  const { attempt: number, phase, dealers, failures, gas, timeline } = attempt;
  return (
    <Card
      title={`Attempt ${number}`}
      aside={
        <>
          <Badge tone={TONES[phase]}>{phase === "active" ? "succeeded" : PHASE_TITLES[phase]}</Badge>{" "}
          <span class="quiet">{count(gas)} gas</span>
        </>
      }
    >
      <Headline timeline={timeline} attempt={number} />
      <TimelineChart timeline={timeline} label={`Timeline of attempt ${number}`} isHandover={dealers.length > 0} />
      {failures.length === 0 ? null : (
        <>
          <h3>{plural(failures.length, "failure")}</h3>
          <Table
            label={`Failures of attempt ${number}`}
            columns={FAILURES}
            keyOf={({ account, words, source }) => `${account}${words}${source.hash}`}
            items={failures}
          />
        </>
      )}
    </Card>
  );
}
