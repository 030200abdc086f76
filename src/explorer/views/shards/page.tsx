import type { JSX } from "preact";

import type { EventLine } from "../../lines.js";
import { useData, useTable } from "../../web/data.js";
import { capital, count, plural, span } from "../../web/format.js";
import { ContractEvents, EVENT_COLUMNS } from "../../web/lines.js";
import { Badge, Card, Countdown, Digest, Empty, Facts, From, Hex, Link, Loaded, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { now } from "../../web/settings.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import { jointFacts } from "./joint-facts.js";
import { MEANINGS, MapLink, Status, Subject, SubjectLink, Term, VersionLink, inForce, sharing } from "./parts.js";
import {
  type HolderLine,
  type LimitLine,
  type OfferLine,
  type Place,
  type Schedule,
  type ShardTotals,
  type VersionDetail,
  type VersionLine,
  isOver,
} from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  const { fleet = "", subject = "", version = "", id = "" } = parameters;
  switch (path) {
    case "/shards/ids/:id":
      return <OneShard id={id} />;
    case "/shards/:fleet/:subject":
      return <One fleet={fleet} subject={subject} />;
    case "/shards/:fleet/:subject/:version":
      return <Version fleet={fleet} subject={subject} version={version} />;
    default:
      return <All />;
  }
}

function Due({ turn }: { turn: Schedule["turn"] }): JSX.Element {
  const time = now.value;
  if (turn === undefined) return <Badge tone="warning">due now</Badge>;
  return (
    <>
      {turn.kind === "due" && turn.at < time ? <Badge tone="warning">overdue</Badge> : null} <Countdown to={turn.at} />
    </>
  );
}

const MAPS: readonly Column<Schedule>[] = [
  {
    title: "Shards of",
    width: 1.4,
    cell: (schedule) => <SubjectLink of={schedule} />,
  },
  {
    title: "In force",
    width: 1.6,
    cell: ({ current, latest }) =>
      current === undefined ? (
        <>
          <Badge tone="bad">none</Badge> <VersionLink of={latest} /> is {latest.status}
        </>
      ) : (
        <>
          <Status status={current.status} /> <VersionLink of={current} />
        </>
      ),
  },
  {
    title: "Rotates",
    width: 1.7,
    cell: ({ turn, current }) =>
      current?.joint === undefined ? (
        <Due turn={turn} />
      ) : (
        <>
          every {span(current.rotationSeconds)}; ends <Countdown to={current.validUntil} />
        </>
      ),
  },
  {
    title: "Shares",
    width: 1.4,
    cell: ({ current, latest }) => {
      const { threshold, shards, replicas, joint, status } = current ?? latest;
      if (isOver({ status })) return <span class="quiet">none</span>;
      if (joint !== undefined) return shards === 0 ? "joint" : `joint, ${threshold} of ${shards} signers`;
      return `${threshold} of ${shards}, ${plural(replicas, "copy", "copies")}`;
    },
  },
  {
    title: "Holders",
    isNumber: true,
    width: 0.7,
    cell: ({ current, latest }) => {
      const shown = current ?? latest;
      if (shown.joint !== undefined) return <span class="quiet">not used</span>;
      return isOver(shown) ? <span class="quiet">none</span> : (shown.holders ?? "invalid");
    },
  },
  {
    title: "Published by",
    width: 1.1,
    cell: ({ current, latest }) => <Link kind="transaction" value={(current ?? latest).source.hash} />,
  },
];

function All(): JSX.Element {
  const totals = useData<ShardTotals>("/shard-totals");
  const maps = useTable<Schedule & { readonly id: number }>("/shards", { freshness: "blocks" });
  return (
    <>
      <Title>Shards</Title>
      <p class="lead">
        Devices rebuild their keys from shards, which the committee generates jointly, or which holders store for a
        registrar.{" "}
        {totals.value === undefined
          ? ""
          : `${plural(totals.value.maps, "shard map")} in ${plural(totals.value.versions, "version")}: `}
        each is a single hash on the ledger for a fleet of any size, with its validity, and its settings or holders.
      </p>
      <Card title="Shard maps in force">
        <LongTable
          label="Shard maps"
          columns={MAPS}
          keyOf={({ id }) => id}
          list={maps}
          empty="There are no shard maps yet."
          filters={["fleet"]}
        />
      </Card>
      <ContractEvents contract="shards" label="Events of shard maps" />
    </>
  );
}

const HOLDERS: readonly Column<HolderLine>[] = [
  {
    title: "Holder",
    width: 1.6,
    cell: ({ who }) =>
      who === undefined ? (
        <span class="quiet">no validator or device on the ledger has this key</span>
      ) : who.kind === "validator" ? (
        <>
          validator <Link kind="validator" value={who.value} />
        </>
      ) : (
        <Link kind="device" value={who.value} label={`device ${count(who.value)}`} />
      ),
  },
  { title: "Endpoint", width: 1.6, cell: ({ endpoint }) => endpoint },
  {
    title: "TLS key (SHA-256)",
    width: 1.6,
    cell: ({ tlsPin }) => <Digest value={tlsPin} />,
  },
];

function Keepers({ of: line }: { of: VersionDetail }): JSX.Element | null {
  const { keepers, keepersSource, replicas, joint, version, status } = line;
  if (joint !== undefined) return null;
  return (
    <Card title={isOver(line) ? "Former holders" : "Holders"} aside={<From source={keepersSource} />}>
      {keepers === undefined ? (
        <p class="answer bad">
          <Badge tone="bad">invalid list</Badge> The list of holders on the ledger cannot be decoded. The committee does
          not sign such a map, so devices do not use it.
        </p>
      ) : (
        <>
          {isOver(line) ? (
            <p>
              Version {version} {status === "ended" ? "has ended" : "was invalidated"}, so its holders delete its shards
              and serve none.
            </p>
          ) : (
            <p>
              Each shard is kept by {plural(replicas, "holder")} of {keepers.length}, which are determined by its id:
              search for the id to see them.
            </p>
          )}
          <Table label="Holders" columns={HOLDERS} keyOf={({ tlsPin }) => tlsPin} items={keepers} />
        </>
      )}
    </Card>
  );
}

const VERSIONS: readonly Column<VersionLine>[] = [
  { title: "Version", width: 0.8, cell: (line) => <VersionLink of={line} /> },
  { title: "Status", width: 0.9, cell: ({ status }) => <Status status={status} /> },
  { title: "Scheme", width: 0.8, cell: ({ scheme }) => scheme },
  { title: "From", width: 1.5, cell: ({ validFrom }) => <Time at={validFrom} /> },
  { title: "Until", width: 1.5, cell: ({ validUntil }) => <Time at={validUntil} /> },
  { title: "Grace", width: 0.7, cell: ({ graceSeconds }) => (graceSeconds === 0 ? "none" : span(graceSeconds)) },
  { title: "Published by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const LIMITS: readonly Column<LimitLine>[] = [
  {
    title: "Who",
    width: 2,
    cell: ({ kind, name }) =>
      kind === "device" ? (
        <Link kind="device" value={name} label={`device ${count(name)}`} />
      ) : (
        `devices certified within ${name}`
      ),
  },
  { title: "Excluded from", width: 1.6, cell: ({ until }) => <Time at={until} /> },
  { title: "By", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const OFFERS: readonly Column<OfferLine>[] = [
  { title: "Device", cell: ({ device }) => <Link kind="device" value={String(device)} /> },
  { title: "Endpoint", width: 2, cell: ({ endpoint }) => endpoint },
  { title: "Offered by", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

function One({ fleet, subject }: { fleet: string; subject: string }): JSX.Element {
  const path = `${encodeURIComponent(fleet)}/${encodeURIComponent(subject)}`;
  const schedule = useData<Schedule>(`/shards/${path}`, "blocks");
  return (
    <>
      <Title kind="Shards of">
        {schedule.value === undefined ? `fleet ${fleet}` : <Subject of={schedule.value} />}
      </Title>
      <Loaded of={schedule} what="the shard map">
        {(value) => <Map schedule={value} path={path} />}
      </Loaded>
    </>
  );
}

function Map({ schedule, path }: { schedule: Schedule; path: string }): JSX.Element {
  const shown = schedule.current ?? schedule.latest;
  const detail = useData<VersionDetail>(`/shards/${path}/${shown.version}`);
  const versions = useTable<VersionLine>(`/shard-versions/${path}`, { freshness: "blocks", prefix: "versions" });
  const changes = useTable<EventLine>(`/shard-changes/${path}`, { prefix: "changes" });
  const limits = useTable<LimitLine>(`/shard-limits/${schedule.fleetId}`, { prefix: "limits" });
  const offers = useTable<OfferLine>(`/shard-offers/${schedule.fleetId}`, { prefix: "offers" });
  return (
    <>
      <Card title={schedule.current === undefined ? "Newest version" : "Current version"}>
        <Facts list={[...inForce(schedule), ["Map root", <Hex value={shown.root} />]]} />
      </Card>
      <Loaded of={detail} what="its holders">
        {(version) => <Keepers of={version} />}
      </Loaded>
      <Card title="Versions">
        <LongTable label="Versions" columns={VERSIONS} keyOf={({ version }) => version} list={versions} />
      </Card>
      <Card title="Limits in this fleet">
        <LongTable
          label="Limits"
          columns={LIMITS}
          keyOf={({ id }) => id}
          list={limits}
          empty="No device or scope of the fleet is excluded."
        />
      </Card>
      {shown.joint === undefined && (
        <Card title="Gateways that offer to keep shards">
          <LongTable
            label="Offers"
            columns={OFFERS}
            keyOf={({ id }) => id}
            list={offers}
            empty="None, so only validators can be holders."
          />
        </Card>
      )}
      <Changes list={changes} title="Events of this map" />
    </>
  );
}

function Changes({ list, title }: { list: ReturnType<typeof useTable<EventLine>>; title: string }): JSX.Element {
  return (
    <Card title={title}>
      <LongTable label={title} columns={EVENT_COLUMNS} keyOf={({ id }) => id} list={list} />
    </Card>
  );
}

function Version({ fleet, subject, version }: { fleet: string; subject: string; version: string }): JSX.Element {
  const path = [fleet, subject, version].map(encodeURIComponent).join("/");
  const detail = useData<VersionDetail>(`/shards/${path}`, "blocks");
  return (
    <>
      <Title kind="Shard map">
        version {version}
        {detail.value === undefined ? null : (
          <>
            {" "}
            of <Subject of={detail.value} />
          </>
        )}
      </Title>
      <Loaded of={detail} what="the version">
        {(line) => (
          <>
            <Card title="Terms">
              <Facts
                list={[
                  [
                    "Status",
                    <>
                      <Status status={line.status} /> <span class="quiet">{MEANINGS[line.status]}</span>
                    </>,
                  ],
                  ["Valid", <Term of={line} />],
                  line.joint === undefined &&
                    !isOver(line) && [
                      "Schedule",
                      `the next version is due ${span(line.rotationSeconds)} after its start`,
                    ],
                  ...(line.joint === undefined
                    ? [["Scheme", capital(sharing(line))] as const]
                    : jointFacts(line, line.joint)),
                  ["Map root", <Hex value={line.root} />],
                  ["On the ledger", <From source={line.source} />],
                  ["Shard map", <MapLink of={line} />],
                ]}
              />
            </Card>
            <Keepers of={line} />
          </>
        )}
      </Loaded>
    </>
  );
}

const PLACES: readonly Column<Place>[] = [
  { title: "If it belongs to", width: 1.4, cell: (place) => <Subject of={place} /> },
  {
    title: "In",
    width: 1.2,
    cell: (place) => (
      <>
        <VersionLink of={place} /> <Status status={place.status} />
      </>
    ),
  },
  {
    title: "Holders",
    width: 3,
    cell: ({ keepers, isJoint, status }) =>
      isOver({ status }) && !isJoint ? (
        <Empty>none: holders delete the shards of this version</Empty>
      ) : keepers.length === 0 ? (
        <Empty>{isJoint ? "none: joint shards are not stored" : "the list of holders is invalid"}</Empty>
      ) : (
        <ol class="plain">
          {keepers.map(({ tlsPin, endpoint, who }) => (
            <li key={tlsPin}>
              {who === undefined ? endpoint : <Link kind={who.kind} value={who.value} label={endpoint} />}
            </li>
          ))}
        </ol>
      ),
  },
];

function OneShard({ id }: { id: string }): JSX.Element {
  const places = useTable<Place>(`/shards/ids/${encodeURIComponent(id)}`);
  return (
    <>
      <Title kind="Shard">
        <span class="mono">{id}</span>
      </Title>
      <p class="lead">
        The ledger does not list shards: only a device and its generator know the ids of its shards, so that others
        cannot count or request them. Each map determines the holders of any given id: those whose keys, hashed together
        with the id, give the highest values.
      </p>
      <Card title="Holders">
        <LongTable
          label="Holders"
          columns={PLACES}
          keyOf={({ id: place }) => place}
          list={places}
          empty="There are no shard maps on the ledger yet."
        />
      </Card>
    </>
  );
}
