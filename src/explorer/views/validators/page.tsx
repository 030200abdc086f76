import type { JSX } from "preact";

import { deviceOfOperator } from "../../../base/statements/device-operator.js";
import type { HistoryLine } from "../addresses/view.js";
import { presentViews, useData, useTable } from "../../web/data.js";
import { count, ether } from "../../web/format.js";
import { HISTORY_COLUMNS, historyKey } from "../../web/history.js";
import { nameOf } from "../../web/names.js";
import { Badge, Card, Empty, Facts, From, Hex, Link, Loaded, Name, Time, Title, Words } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import type { DrawsOf, Explanation } from "../draws/view.js";
import { WeightOf } from "../draws/weight.js";
import { HealthLine, PresenceBadge, SeatBadge, usePresence } from "../overview/parts.js";
import { Class, Service } from "../service/parts.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import type { CeremonyPart, Slash, ValidatorCounts, ValidatorDetail, ValidatorLine, ValidatorState } from "./view.js";

const TONES = { active: "good", admitted: "note", exiting: "warning", exited: "note" } as const;
const MEANINGS: Readonly<Record<ValidatorState, string>> = {
  admitted: "admitted, but not registered",
  active: "registered with a stake; a candidate for the committee",
  exiting: "leaving; its stake can be withdrawn later",
  exited: "left, and withdrew its stake",
};

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/validators" ? <All /> : <One account={parameters["account"] ?? ""} />;
}

/** Shows the validator's process state if known, and otherwise its registration state. */
function State({ account, state }: Pick<ValidatorLine, "account" | "state">): JSX.Element {
  const presence = usePresence(account);
  const isLeaving = state !== "active" && presence?.silent === undefined;
  return presence === undefined || isLeaving ? (
    <Badge tone={TONES[state]}>{state}</Badge>
  ) : (
    <PresenceBadge of={presence} />
  );
}

/** Links to a validator. A gateway without a label has the name of its device. */
function Validator({ account, operator }: Pick<ValidatorLine, "account" | "operator">): JSX.Element {
  const device = deviceOfOperator(operator);
  return (
    <>
      <Link kind="validator" value={account} />
      {device !== undefined && nameOf(account) === undefined && <Name of={`device ${device}`} />}
    </>
  );
}

const NOT_RATED = <span class="quiet">not rated yet</span>;

const COLUMNS: readonly Column<ValidatorLine>[] = [
  { title: "Validator", sort: "account", width: 1.5, cell: (line) => <Validator {...line} /> },
  {
    title: "State",
    cell: ({ account, state, seat }) => (
      <>
        <State account={account} state={state} /> <SeatBadge account={account} seat={seat} />
      </>
    ),
    width: 1.4,
  },
  {
    title: "Stake",
    sort: "stake",
    isNumber: true,
    cell: ({ state, stake }) => (state === "admitted" ? <span class="quiet">unknown</span> : ether(stake)),
  },
  {
    title: "Quality",
    sort: "quality",
    isNumber: true,
    width: 0.8,
    cell: ({ quality, isRated }) => (isRated ? <Class value={quality} /> : NOT_RATED),
  },
  {
    title: "Reputation",
    sort: "reputation",
    isNumber: true,
    width: 1,
    cell: ({ reputation, isRated }) => (isRated ? <Class value={reputation} /> : NOT_RATED),
  },
  {
    title: "Endpoint",
    sort: "endpoint",
    width: 1.5,
    cell: ({ endpoint }) => (endpoint === "" ? <span class="quiet">not registered</span> : endpoint),
  },
  { title: "Scope", cell: ({ scope }) => scope },
  {
    title: "Last seen",
    sort: "seen",
    width: 1.2,
    cell: ({ seen }) =>
      seen === undefined ? (
        <span class="quiet">never</span>
      ) : (
        <a href={`/transactions/${seen.source.hash}`}>
          <Time at={seen.source.time} ago />
        </a>
      ),
  },
];

const STATES = ["all", "office", "active", "admitted", "exiting", "exited"] as const;

function All(): JSX.Element {
  const counts = useData<ValidatorCounts>("/validator-counts");
  const list = useTable<ValidatorLine>("/validators", { names: ["state"] });
  const state = list.place.get("state") || "all";
  return (
    <>
      <Title>Validators</Title>
      <p class="lead">
        Candidates for the committee, with their stake, performance and endpoints. The grid of{" "}
        <a href="/epochs">validators by epoch</a> shows who had a seat when.
      </p>
      <HealthLine />
      <LongTable
        label="Validators"
        columns={COLUMNS}
        keyOf={({ account }) => account}
        list={list}
        empty="There are no validators yet."
        filters={["fleet"]}
        filterNames={{ from: "Last changed from", fleet: "Gateways of fleet" }}
        isOldestFirst
      >
        <select
          aria-label="State"
          value={state}
          onChange={({ currentTarget: { value } }) => list.place.set({ state: value === "all" ? "" : value })}
        >
          {STATES.map((name) => (
            <option key={name} value={name}>
              {name === "office" ? "in office" : name === "active" ? "registered" : name}{" "}
              {counts.value === undefined ? "" : `(${count(counts.value[name])})`}
            </option>
          ))}
        </select>
      </LongTable>
    </>
  );
}

const PARTS: readonly Column<CeremonyPart>[] = [
  {
    title: "Ceremony",
    width: 1,
    cell: ({ ceremony }) => <Link kind="ceremony" value={ceremony} label={`Ceremony ${ceremony}`} />,
  },
  { title: "Seat", width: 0.5, cell: ({ seat }) => (seat === 0 ? <span class="quiet">none</span> : seat) },
  {
    title: "Actions, or reason for having no seat",
    width: 5,
    cell: ({ words, failed }) =>
      failed ? (
        <>
          <Badge tone="bad">failed</Badge> {words}
        </>
      ) : (
        words
      ),
  },
];

const SLASHES: readonly Column<Slash>[] = [
  { title: "Time", cell: ({ source }) => <Time at={source.time} /> },
  { title: "Offence", width: 2, cell: ({ offence }) => offence },
  { title: "Slashed", isNumber: true, cell: ({ amount }) => ether(amount) },
  { title: "Remaining", isNumber: true, cell: ({ left }) => ether(left) },
  { title: "Transaction", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const DRAWS: readonly Column<Explanation>[] = [
  {
    title: "Epoch",
    width: 0.6,
    cell: ({ epoch }) => <Link kind="epoch" value={String(epoch)} label={`Epoch ${epoch}`} />,
  },
  { title: "Result", width: 6, cell: ({ words }) => words },
];

/** Shows a validator's draws; renders nothing if the mesh draws no committees. */
function Draws({ account }: { account: string }): JSX.Element | null {
  const isPresent = presentViews.value?.has("draws") === true;
  const draws = useData<DrawsOf>(isPresent ? `/draws-of/${account}` : undefined);
  if (!isPresent) return null;
  return (
    <Card title="Draws" aside={<a href={`/epochs?account=${account}`}>All its epochs in office</a>}>
      <Loaded of={draws} what="the draws">
        {({ items, ...weight }) => (
          <>
            <WeightOf {...weight} />
            <Table
              label="Draws"
              columns={DRAWS}
              keyOf={({ epoch }) => epoch}
              items={items}
              empty="No committee has been drawn yet."
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function One({ account }: { account: string }): JSX.Element {
  const detail = useData<ValidatorDetail>(`/validators/${account}`);
  const history = useTable<HistoryLine>(`/addresses/${account}/history`);
  return (
    <>
      <Title kind="Validator">
        <span class="mono">{account.toLowerCase()}</span>
        <Name of={account} />
      </Title>
      <Loaded of={detail} what="the validator">
        {(one) => (
          <>
            <Card title="Status">
              <Facts
                list={[
                  [
                    "State",
                    <>
                      <State account={one.account} state={one.state} /> <span class="quiet">{MEANINGS[one.state]}</span>
                    </>,
                  ],
                  ["Committee", <SeatBadge account={one.account} seat={one.seat} isExplained />],
                  [
                    "Eligible",
                    one.eligible
                      ? "yes"
                      : `no: a validator must be active, have at least half of the minimum stake of ${ether(one.minimumStake)}, and be neither jailed nor a revoked device`,
                  ],
                  ["Stake", one.state === "admitted" ? "unknown until its registration is final" : ether(one.stake)],
                  one.withdrawable > 0 && ["Stake can be withdrawn from", <Time at={one.withdrawable} />],
                  ["Endpoint", one.endpoint === "" ? "not registered yet" : one.endpoint],
                  ["Scope", one.scope === "" ? "none" : one.scope],
                  ["Operator", one.operatorName ?? <Operator value={one.operator} />],
                  one.tlsPin !== "" && ["TLS key (SHA-256)", <Hex value={one.tlsPin} />],
                  ["Last change", <From source={one.source} />],
                  [
                    "Last seen",
                    one.seen === undefined ? (
                      "it has not sent a transaction yet"
                    ) : (
                      <>
                        <Words parts={one.seen.words} />, <From source={one.seen.source} />
                      </>
                    ),
                  ],
                ]}
              />
            </Card>
            <Service account={account} />
            <Draws account={account} />
            <Card title="Key ceremonies" aside={<a href={`/ceremonies?account=${account}`}>All its ceremonies</a>}>
              <Table
                label="Ceremonies"
                columns={PARTS}
                keyOf={({ ceremony }) => ceremony}
                items={one.parts}
                empty="There have been no ceremonies yet."
              />
            </Card>
            <Card title="Slashes" aside={<a href={`/events?name=Slashed&account=${account}`}>All its slashes</a>}>
              {one.slashes.length === 0 ? (
                <Empty>There are no slashes.</Empty>
              ) : (
                <Table label="Slashes" columns={SLASHES} keyOf={({ source }) => source.hash} items={one.slashes} />
              )}
            </Card>
          </>
        )}
      </Loaded>
      <Card title="History">
        <LongTable
          label="History"
          columns={HISTORY_COLUMNS}
          keyOf={historyKey}
          list={history}
          empty="There is no history yet."
        />
      </Card>
    </>
  );
}

/** Shows the operator's name hash, or a link to the device if the candidate is a gateway. */
function Operator({ value }: { value: string }): JSX.Element {
  const index = deviceOfOperator(value);
  return index === undefined ? (
    <Hex value={value} />
  ) : (
    <Link kind="device" value={String(index)} label={`Device ${index}`} />
  );
}
