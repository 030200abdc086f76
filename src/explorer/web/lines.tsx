/** Lists of events and transactions for all pages. */
import type { JSX } from "preact";

import type { EventLine, TransactionLine, PlainTransaction, UnindexedLine } from "../lines.js";
import { solidityName } from "../solidity-names.js";
import { useTable } from "./data.js";
import { count, ether } from "./format.js";
import { Badge, Card, Link, Time, Words } from "./parts.js";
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
  return (
    <>
      <Link kind="address" value={transaction.sender} /> <Words parts={transaction.words} />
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
  { title: "Event", width: 1.6, cell: ({ contract, name }) => <EventName contract={contract} name={name} /> },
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
  transaction: { sender, recipient, selector, value },
}: {
  transaction: PlainTransaction;
}): JSX.Element {
  const from = <Link kind="address" value={sender} />;
  const paid = value === "0" ? "" : `, with ${ether(value)}`;
  if (recipient === null)
    return (
      <>
        Deployment of a contract by {from}
        {paid}
      </>
    );
  const to = <Link kind="address" value={recipient} />;
  if (selector === null)
    return (
      <>
        Transfer of {ether(value)} from {from} to {to}
      </>
    );
  return (
    <>
      Call of function <code>{selector}</code> at {to} by {from}
      {paid}
    </>
  );
}

export const UNINDEXED_COLUMNS: readonly Column<UnindexedLine>[] = [
  { title: "Time", width: 1.7, cell: ({ time }) => <Time at={time} /> },
  { title: "Description", width: 5, cell: (transaction) => <PlainDeed transaction={transaction} /> },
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
