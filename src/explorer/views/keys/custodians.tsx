/** The custodians of a key: their shares from the ledger, and how the customer's client rates them if that is known. */
import type { JSX } from "preact";

import type { Loaded } from "../../web/data.js";
import { count, plural } from "../../web/format.js";
import { Badge, Card, Digest, Failed, Link, Loading, Marked } from "../../web/parts.js";
import { type Column, Table } from "../../web/table.js";
import type {
  CurrentKey,
  CustodianLine,
  KeyStandings,
  KnownStandings,
  StandingLine,
  UnknownStandings,
} from "./view.js";

export function Custodians({ line, standings }: { line: CurrentKey; standings: Loaded<KeyStandings> }): JSX.Element {
  const { value, error } = standings;
  return (
    <Card title="Custodians">
      {error !== undefined ? (
        <>
          <Listed line={line} />
          <Failed error={error} />
        </>
      ) : value === undefined ? (
        <Loading what="the custodians" />
      ) : "unknown" in value ? (
        <>
          <Listed line={line} />
          <p class="quiet">
            Trust, latency and bandwidth are not on the ledger: each client measures them itself.{" "}
            <Marked text={REMEDIES[value.unknown]} />
          </p>
        </>
      ) : (
        <Rated line={line} standings={value} />
      )}
    </Card>
  );
}

const REMEDIES: Readonly<Record<UnknownStandings["unknown"], string>> = {
  "no-folder": "To see those of yours, run `swarmkeep explorer --customer-data FOLDER` with the client's data folder.",
  "no-access-key":
    "They are private. To see them, open a link with `#key=` that the explorer, `swarmkeep up` or the demonstration has printed since the last start.",
  "not-in-folder": "The client in this explorer's `--customer-data` does not have this key.",
};

const SHARES: Column<CustodianLine> = { title: "Shares", isNumber: true, width: 0.6, cell: ({ shares }) => shares };

type Listing = CustodianLine & { readonly isDown: boolean };

const listingsOf = ({ custodians, down }: CurrentKey): Listing[] =>
  custodians.map((one) => ({ ...one, isDown: down.includes(one.pin) }));

const DOWN = <Badge tone="bad">down</Badge>;

const LISTED: readonly Column<Listing>[] = [
  {
    title: "Custodian",
    width: 1.6,
    cell: ({ validator, isDown }) =>
      validator === undefined ? (
        <span class="quiet">not a validator</span>
      ) : (
        <span>
          <Link kind="validator" value={validator} /> {isDown ? DOWN : null}
        </span>
      ),
  },
  { title: "TLS key (SHA-256)", width: 1.6, cell: ({ pin }) => <Digest value={pin} /> },
  SHARES,
];

function Listed({ line }: { line: CurrentKey }): JSX.Element {
  return <Table label="Custodians" columns={LISTED} keyOf={({ pin }) => pin} items={listingsOf(line)} />;
}

type Row = Listing & StandingLine;

const UNMEASURED = <span class="quiet">not measured</span>;

function speed(bytes: number): string {
  return bytes < 1e6 ? `${count(Math.round(bytes / 1e3))} kB/s` : `${(bytes / 1e6).toFixed(1)} MB/s`;
}

const RATED: readonly Column<Row>[] = [
  {
    title: "Custodian",
    width: 2,
    cell: ({ validator, pin, endpoint }) => (
      <>
        {validator === undefined ? <Digest value={pin} /> : <Link kind="validator" value={validator} />}
        <span class="quiet block">
          {[endpoint, validator === undefined && "not a validator"].filter(Boolean).join(", ")}
        </span>
      </>
    ),
  },
  {
    title: "Choice",
    width: 1.1,
    cell: ({ isChosen, isAboveFloor, isDown }) => (
      <>
        {isDown ? DOWN : isChosen ? <Badge tone="good">✓ chosen</Badge> : <span class="quiet">fallback</span>}{" "}
        {isAboveFloor ? null : <Badge tone="warning">below the floor</Badge>}
      </>
    ),
  },
  {
    title: "Trust",
    width: 1.2,
    cell: ({ trust }) => (
      <span class="meter">
        {trust.toFixed(2)} <meter value={trust} aria-label="Trust" />
      </span>
    ),
  },
  SHARES,
  {
    title: "Latency",
    isNumber: true,
    cell: ({ latency }) => (latency === undefined ? UNMEASURED : `${count(Math.round(latency))} ms`),
  },
  {
    title: "Bandwidth",
    isNumber: true,
    cell: ({ bandwidth }) => (bandwidth === undefined ? UNMEASURED : speed(bandwidth)),
  },
];

function Rated({ line, standings }: { line: CurrentKey; standings: KnownStandings }): JSX.Element {
  const { needed, isDelegated } = standings;
  // The two answers may be of different versions for a moment.
  const rows = standings.custodians.flatMap((standing) =>
    listingsOf(line)
      .filter(({ pin }) => pin === standing.pin)
      .map((listed) => ({ ...listed, ...standing })),
  );
  const chosen = rows.filter(({ isChosen, isDown }) => isChosen && !isDown).length;
  const down = rows.filter(({ isDown }) => isDown).length;
  const available = rows.reduce((sum, { shares, isDown }) => sum + (isDown ? 0 : shares), 0);
  return (
    <>
      <p>
        An operation needs {plural(needed, "share")}.{" "}
        {available < needed ? (
          <strong class="late">
            The key cannot be used now: with {plural(down, "custodian")} down, only{" "}
            {plural(available, "share is", "shares are")} left.
          </strong>
        ) : (
          <>
            The client would now use{" "}
            <strong>
              {chosen} of {plural(rows.length, "custodian")}
            </strong>
            : the smallest set that it expects to answer first, among those above its floor of trust and bandwidth. If
            one is late, it asks the next in this list.
            {down === 0 ? "" : " It may first try one that is down, since it learns of that only by asking."}
          </>
        )}
        {isDelegated ? " This client usually has a custodian coordinate, which chooses by its own measurements." : ""}
      </p>
      <Table label="Custodians" columns={RATED} keyOf={({ pin }) => pin} items={rows} />
      <p class="quiet">
        Shares are from the ledger. The other figures are private, and come from the folder of the customer's client.
        Trust, from 0 to 1, combines its own experience with the custodians' trust beacons. Each operation measures
        latency, and unmeasured custodians are tried first. <code>swarmkeep keys custodians</code> measures all
        candidates, with their bandwidth.
      </p>
    </>
  );
}
