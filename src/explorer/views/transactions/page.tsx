import type { JSX } from "preact";

import { useData } from "../../web/data.js";
import { capital, ether } from "../../web/format.js";
import { Deed, Event, TRANSACTION_COLUMNS } from "../../web/lines.js";
import { Arguments, Card, Empty, Facts, Hex, Link, Loaded, Raw, Time, Title } from "../../web/parts.js";
import { ItemName, ProjectSource, WholeItem, useProjectActivity } from "../../web/project.js";
import type { PageProps } from "../../web/registry.js";
import { RoutineNote, useFoldedTable } from "../../web/routine.js";
import { LongTable } from "../../web/table.js";
import type { TransactionLine } from "../../lines.js";
import { solidityName } from "../../solidity-names.js";
import { FromNode } from "./from-node.js";
import { Outcome, ProjectCall, Reason, costFacts } from "./parts.js";
import type { TransactionDetail } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  if (path === "/transactions") return <All />;
  const hash = parameters["hash"] ?? "";
  return (
    <>
      <Title kind="Transaction">
        <span class="mono">{hash}</span>
      </Title>
      <One hash={hash} />
    </>
  );
}

function All(): JSX.Element {
  const list = useFoldedTable<TransactionLine>("/transactions");
  return (
    <>
      <Title>Transactions</Title>
      <p class="lead">Transactions that called one of the mesh's contracts or emitted one of its events.</p>
      <RoutineNote list={list} what="transactions" />
      <LongTable
        label="Transactions"
        columns={TRANSACTION_COLUMNS}
        keyOf={({ id }) => id}
        list={list}
        empty={list.isFolded ? "There are no other transactions." : "There are no transactions of the mesh yet."}
        filters={["account", "fleet"]}
      />
    </>
  );
}

function One({ hash }: { hash: string }): JSX.Element {
  const detail = useData<TransactionDetail>(`/transactions/${hash}`, "blocks");
  const project = useProjectActivity(detail.value?.hash);
  if (detail.error?.code === "not-found") return <FromNode hash={hash} />;
  return (
    <Loaded of={detail} what="the transaction">
      {(one) => (
        <>
          <Card title="Summary" aside={<Outcome ok={one.ok} />}>
            <p class="answer">
              <Deed transaction={one} />.
            </p>
            {one.ok ? null : <Reason hash={hash} />}
            {one.events.length === 0 ? null : (
              <>
                <h3>Results</h3>
                <ul class="story">
                  {one.events.map((event) => (
                    <li key={event.id}>
                      <Event event={event} />
                    </li>
                  ))}
                </ul>
              </>
            )}
          </Card>
          <Card title="Facts">
            <Facts
              list={[
                ["Time", <Time at={one.time} />],
                ["Block", <Link kind="block" value={String(one.block)} />],
                ["From", <Link kind="address" value={one.sender} label={one.sender} />],
                [
                  "To",
                  one.recipient === null ? (
                    "a new contract"
                  ) : (
                    <>
                      <Link kind="address" value={one.recipient} label={one.recipient} />{" "}
                      {one.contract === null ? null : <span class="quiet">({solidityName(one.contract)})</span>}
                    </>
                  ),
                ],
                project?.contract ? ["Contract", <ProjectSource contract={project.contract} />] : false,
                ["Call", one.method ?? (project?.call ? <ItemName item={project.call} /> : "none")],
                ["Purpose", capital(one.purpose)],
                ["Value", ether(one.value)],
                ...costFacts(one),
                ["Hash", <Hex value={one.hash} />],
              ]}
            />
          </Card>
          {project?.call ? (
            <ProjectCall call={project.call} />
          ) : (
            <Card title="Call, decoded">
              {Object.keys(one.args).length === 0 ? (
                <Empty>The call has no arguments.</Empty>
              ) : (
                <Arguments args={one.args} remarks={one.remarks} />
              )}
            </Card>
          )}
          <Card title="Events, decoded">
            {one.events.length === 0 && !project?.events.length ? <Empty>The transaction has no events.</Empty> : null}
            {one.events.map((event) => (
              <details key={event.id} class="event">
                <summary>
                  {solidityName(event.contract)}.<strong>{event.name}</strong>
                </summary>
                <Arguments args={event.args} remarks={event.remarks} />
              </details>
            ))}
            {project?.events.map((event) => (
              <details key={event.place} class="event">
                <summary class="break">
                  <ItemName item={event} /> <span class="quiet">of the project</span>
                </summary>
                <WholeItem item={event} />
              </details>
            ))}
            <Raw path={`/transactions/${hash}/raw`} />
          </Card>
        </>
      )}
    </Loaded>
  );
}
