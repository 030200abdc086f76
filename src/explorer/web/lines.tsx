/** Lists of events and transactions for all pages. */
import type { JSX } from "preact";

import type { EventLine, TransactionLine, PlainTransaction, UnindexedLine } from "../lines.js";
import { solidityName } from "../solidity-names.js";
import type { Failure } from "../views/transactions/view.js";
import { useData, useTable } from "./data.js";
import { capital, count, ether } from "./format.js";
import { Badge, Card, Link, Time, Words } from "./parts.js";
import { BriefEvents, BriefItem, ProjectName, useProjectActivity } from "./project.js";
import { type Column, LongTable } from "./table.js";

export function Event({ event }: { event: EventLine }): JSX.Element {
  return (
    <>
      <Words parts={event.words} />.
    </>
  );
}

/** Allows line breaks between words. */
function EventName({ contract, name }: Pick<EventLine, "contract" | "name">): JSX.Element {
  return (
    <span class="quiet">
      {`${solidityName(contract)}.${name}`
        .split(/(?=[A-Z])/)
        .map((word, i) => (i === 0 ? word : [<wbr key={i} />, word]))}
    </span>
  );
}

export function Deed({ transaction }: { transaction: TransactionLine }): JSX.Element {
  // A user's contract is in the index if it has made a contract of the mesh emit an event.
  const project = useProjectActivity(transaction.contract === null ? transaction.hash : undefined);
  const { recipient } = transaction;
  return (
    <>
      <Link kind="address" value={transaction.sender} />{" "}
      {project?.contract && project.created ? (
        <>
          deployed <ProjectName contract={project.contract} at={project.created} />
        </>
      ) : project?.call && recipient ? (
        <>
          called <BriefItem item={project.call} /> at{" "}
          {project.contract ? (
            <ProjectName contract={project.contract} at={recipient} />
          ) : (
            <Link kind="address" value={recipient} />
          )}
        </>
      ) : (
        <Words parts={transaction.words} />
      )}
      {transaction.ok ? null : (
        <>
          {" "}
          <Badge tone="bad">failed</Badge>
        </>
      )}
    </>
  );
}

export const EVENT_COLUMNS: readonly Column<EventLine>[] = [
  { title: "Time", sort: "", width: 1.7, cell: ({ time }) => <Time at={time} /> },
  { title: "Description", width: 5, cell: (event) => <Event event={event} /> },
  { title: "Event", width: 2.3, cell: ({ contract, name }) => <EventName contract={contract} name={name} /> },
  { title: "Transaction", width: 1.2, cell: ({ hash }) => <Link kind="transaction" value={hash} /> },
];

export const TRANSACTION_COLUMNS: readonly Column<TransactionLine>[] = [
  { title: "Time", sort: "", width: 1.7, cell: ({ time }) => <Time at={time} /> },
  { title: "Description", width: 5, cell: (transaction) => <Deed transaction={transaction} /> },
  { title: "Gas", sort: "gas", width: 0.8, isNumber: true, cell: ({ gasUsed }) => count(gasUsed) },
  { title: "Block", width: 0.7, isNumber: true, cell: ({ block }) => <Link kind="block" value={String(block)} /> },
  { title: "Transaction", width: 1.3, cell: ({ hash }) => <Link kind="transaction" value={hash} /> },
];

/** Describes what the sender asked for, which may have failed. */
export function PlainDeed({
  transaction: { sender, recipient, selector, value, project },
}: {
  transaction: PlainTransaction;
}): JSX.Element {
  const from = <Link kind="address" value={sender} />;
  const paid = value === "0" ? "" : `, with ${ether(value)}`;
  const named = project?.contract && <ProjectName contract={project.contract} at={recipient ?? project.created} />;
  if (recipient === null)
    return (
      <>
        Deployment of {named ?? "a contract"} by {from}
        {paid}
      </>
    );
  const to = named ?? <Link kind="address" value={recipient} />;
  if (selector === null)
    return (
      <>
        Transfer of {ether(value)} from {from} to {to}
      </>
    );
  return (
    <>
      Call of{" "}
      {project?.call ? (
        <BriefItem item={project.call} />
      ) : (
        <>
          function <code>{selector}</code>
        </>
      )}{" "}
      at {to} by {from}
      {paid}
    </>
  );
}

/** Describes a transaction outside the mesh, with the events or the error of the project's contracts. */
function UnindexedDeed({ transaction }: { transaction: UnindexedLine }): JSX.Element {
  const { hash, project } = transaction;
  const failure = useData<Failure>(project?.failed ? `/transactions/${hash}/reason` : undefined, "never").value;
  return (
    <>
      <PlainDeed transaction={transaction} />
      {project?.failed && (
        <div class="break">
          <Badge tone="bad">failed</Badge>{" "}
          {failure?.project ? <BriefItem item={failure.project} /> : capital(failure?.reason ?? "")}
        </div>
      )}
      <BriefEvents events={project?.events ?? []} />
    </>
  );
}

export const UNINDEXED_COLUMNS: readonly Column<UnindexedLine>[] = [
  { title: "Time", width: 1.7, cell: ({ time }) => <Time at={time} /> },
  { title: "Description", width: 5, cell: (transaction) => <UnindexedDeed transaction={transaction} /> },
  { title: "Block", width: 0.7, isNumber: true, cell: ({ block }) => <Link kind="block" value={String(block)} /> },
  { title: "Transaction", width: 1.3, cell: ({ hash }) => <Link kind="transaction" value={hash} /> },
];

/** All events of a contract. @param label describes the list to screen readers */
export function ContractEvents({ contract, label }: { contract: string; label: string }): JSX.Element {
  const events = useTable<EventLine>(`/events?contract=${contract}`, { prefix: "events" });
  return (
    <Card title="Events">
      <LongTable
        label={label}
        columns={EVENT_COLUMNS}
        keyOf={({ id }) => id}
        list={events}
        empty="There are no events yet."
      />
    </Card>
  );
}
