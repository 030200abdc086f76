import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { Found } from "../../found.js";
import { ask, useData, useTable } from "../../web/data.js";
import { capital, count, plural, span } from "../../web/format.js";
import { mayReadInventory } from "../../web/names.js";
import {
  Badge,
  Card,
  Countdown,
  Digest,
  Empty,
  Facts,
  From,
  Hex,
  Link,
  Loaded,
  Time,
  Title,
  Words,
} from "../../web/parts.js";
import { ProofBox } from "../../web/proof.js";
import { whyNoNames } from "../../web/search.js";
import { now } from "../../web/settings.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable } from "../../web/table.js";
import { ordererOf } from "./orderer.js";
import type { ChangeLine, ChangedDevices, HeadLine, RevocationSummary } from "./view.js";

const TONES = { revoked: "bad", held: "warning", released: "good" } as const;

const CHANGES: readonly Column<ChangeLine>[] = [
  { title: "Time", sort: "", width: 1.6, cell: ({ source }) => <Time at={source.time} /> },
  { title: "Change", width: 0.9, cell: ({ kind }) => <Badge tone={TONES[kind]}>{kind}</Badge> },
  {
    title: "Devices",
    sort: "devices",
    width: 2.3,
    cell: ({ id, devices, count: many }) => (
      <>
        <Words parts={devices} /> {many === 1 ? null : <a href={`/revocation/changes/${id}`}>(all {count(many)})</a>}
      </>
    ),
  },
  {
    title: "Reason",
    width: 1.3,
    cell: (change) => <Reason change={change} />,
  },
  {
    title: "Ordered by",
    width: 2,
    cell: (change) => <Words parts={ordererOf(change)} />,
  },
  { title: "Transaction", width: 1.2, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const HEADS: readonly Column<HeadLine>[] = [
  { title: "Head", sort: "", isNumber: true, width: 0.9, cell: ({ number }) => count(number) },
  { title: "Issued", width: 1.4, cell: ({ issued }) => <Time at={issued} /> },
  { title: "Expires", width: 1.4, cell: ({ expires }) => <Time at={expires} /> },
  {
    title: "As of block",
    isNumber: true,
    cell: ({ blockNumber }) => <Link kind="block" value={String(blockNumber)} />,
  },
  { title: "Root", width: 1.3, cell: ({ root }) => <Digest value={root} /> },
  {
    title: "Posted by",
    width: 1.2,
    cell: ({ by }) => (by === undefined ? null : <Link kind="validator" value={by} />),
  },
  { title: "Transaction", width: 1.2, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/revocation" ? <All /> : <Change id={parameters["id"] ?? ""} />;
}

/** Shows the reason for a change. The ledger records none for a registrar's holds and releases. */
function Reason({ change: { reason } }: { change: ChangeLine }): JSX.Element {
  return reason === "" ? <span class="quiet">the registrar gives none</span> : <>{capital(reason)}</>;
}

const CHANGED: readonly Column<ChangedDevices>[] = [
  { title: "Devices", width: 5, sort: "", cell: ({ devices }) => <Words parts={devices} /> },
  { title: "Number", isNumber: true, cell: ({ count: many }) => count(many) },
  {
    title: "Fleet",
    width: 1.5,
    cell: ({ fleetId }) => (fleetId === undefined ? null : <Link kind="fleet" value={String(fleetId)} />),
  },
];

const DONE = { revoked: "Revocation", held: "Hold", released: "Release" } as const;

function Change({ id }: { id: string }): JSX.Element {
  const detail = useData<ChangeLine>(`/revocation/changes/${id}`);
  const devices = useTable<ChangedDevices>(`/revocation/changes/${id}/devices`);
  const { value } = detail;
  return (
    <>
      <Title kind={value === undefined ? "Change" : DONE[value.kind]}>
        {value === undefined ? "" : `of ${plural(value.count, "device")}`}
      </Title>
      <Loaded of={detail} what="the change">
        {(change) => (
          <>
            <Card title="Order">
              <Facts
                list={[
                  ["State", <Badge tone={TONES[change.kind]}>{change.kind}</Badge>],
                  ["Ordered by", <Words parts={ordererOf(change)} />],
                  ["Submitted by", change.by === undefined ? "unknown" : <Link kind="address" value={change.by} />],
                  ["Reason", <Reason change={change} />],
                  [
                    "Time",
                    <>
                      <Time at={change.source.time} />, <From source={change.source} />
                    </>,
                  ],
                ]}
              />
            </Card>
            <Card title="Devices">
              <LongTable
                label="Devices"
                columns={CHANGED}
                keyOf={({ word }) => word}
                list={devices}
                filters={["fleet"]}
                isOldestFirst
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function All(): JSX.Element {
  const summary = useData<RevocationSummary>("/revocation");
  const changes = useTable<ChangeLine>("/revocation/changes");
  const heads = useTable<HeadLine>("/revocation/heads", { prefix: "heads" });
  return (
    <>
      <Title>Revocation list</Title>
      <p class="lead">
        The list has one bit for each device. The committee signs a head over the whole list. Devices show short proofs
        under this head, which verifiers check offline.
      </p>
      <Card title="Current list">
        <Loaded of={summary} what="the list">
          {(value) => <Summary summary={value} />}
        </Loaded>
      </Card>
      <Proofs />
      <Card title="Changes">
        <LongTable
          label="Changes"
          columns={CHANGES}
          keyOf={({ id }) => id}
          list={changes}
          empty="No device has been revoked or held."
          filters={["account", "fleet"]}
        />
      </Card>
      <Card title="Heads on the ledger">
        <LongTable
          label="Heads"
          columns={HEADS}
          keyOf={({ number }) => number}
          list={heads}
          empty="There are no heads on the ledger yet."
          filters={["account"]}
        />
      </Card>
    </>
  );
}

function Summary({
  summary: { head, revoked, held, headSeconds, headLifetimeSeconds },
}: {
  summary: RevocationSummary;
}): JSX.Element {
  const time = now.value;
  return (
    <Facts
      list={[
        ["Refused devices", `${plural(revoked, "revoked", "revoked")} permanently, ${count(held)} on hold`],
        head === undefined
          ? ["Newest head", <Empty>There is none on the ledger yet.</Empty>]
          : [
              "Newest head",
              <>
                {time > head.expires ? <Badge tone="bad">expired</Badge> : <Badge tone="good">valid</Badge>}{" "}
                {count(head.number)}, {span(Math.max(0, time - head.issued))} old,{" "}
                {time > head.expires ? "ended" : "ends"} <Countdown to={head.expires} />; <From source={head.source} />
              </>,
            ],
        head !== undefined && ["Covers", `${count(256 * head.words)} devices, as of block ${count(head.blockNumber)}`],
        head !== undefined && ["Root", <Hex value={head.root} />],
        ["Interval of heads", `${span(headSeconds)}, each valid for ${span(headLifetimeSeconds)}`],
      ]}
    />
  );
}

/** Returns the index of the only device that a text means, or else says why there is none. */
async function deviceMeant(text: string): Promise<number | string> {
  if (/^(0|[1-9]\d{0,12})$/.test(text)) return Number(text);
  const { items } = await ask<{ items: Found[] }>(`/search?q=${encodeURIComponent(text)}`);
  const devices = items.filter(({ kind }) => kind === "Device");
  // The search puts a device whose whole name is the text first, as "Device 7: name".
  const [first] = devices;
  if (first === undefined) return `No device is known by this name.${whyNoNames()}`;
  const index = Number(first.path.split("/").at(-1));
  if (devices.length === 1 || first.title.startsWith(`Device ${index}: `)) return index;
  return `Give the index of one of these: ${devices.map(({ title }) => title).join(", ")}.`;
}

function Proofs(): JSX.Element {
  const [text, setText] = useState("");
  const [answer, setAnswer] = useState<{ readonly text: string; readonly meant: number | string }>();
  const meant = answer?.text === text ? answer.meant : undefined;
  return (
    <Card title="Proof for a device">
      <form
        class="row"
        onSubmit={(event) => {
          event.preventDefault();
          void deviceMeant(text.trim())
            .catch((error: unknown) => `${capital((error as Error).message)}.`)
            .then((found) => setAnswer({ text, meant: found }));
        }}
      >
        <label for="index">{mayReadInventory.value ? "Index or name of the device" : "Index of the device"}</label>
        <input
          id="index"
          maxLength={200}
          required
          spellcheck={false}
          autocomplete="off"
          value={text}
          onInput={(event) => {
            setText(event.currentTarget.value);
            setAnswer(undefined);
          }}
        />
        <button type="submit">Create the proof</button>
      </form>
      {typeof meant === "string" && (
        <p class="failed break" role="alert">
          {meant}
        </p>
      )}
      {typeof meant === "number" && (
        <>
          <h3>
            <Link kind="device" value={String(meant)} label={`Device ${meant}`} />
          </h3>
          <ProofBox key={meant} index={meant} />
        </>
      )}
    </Card>
  );
}
