import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { count, plural } from "../../web/format.js";
import { Card, Link, Loaded, Time, Title, Marked } from "../../web/parts.js";
import { type Column, LongTable } from "../../web/table.js";
import { Ends, State, Text, Unproven, Warnings } from "./parts.js";
import { type Inventory, type InventoryLine, SELECTIONS, type Selection } from "./view.js";

const NAMES = Object.keys(SELECTIONS) as Selection[];
const NOTES: Readonly<Record<Selection, string>> = {
  active: "renew in time",
  overdue: "stopped renewing",
  "never-enrolled": "no certificate on record",
  refused: "since their last certificate",
  cloned: "two keys keep renewing, or a key has a second holder",
  held: "can be released",
  revoked: "permanently",
};
/** Filters whose matches indicate a problem. */
const PROBLEMS: ReadonlySet<Selection> = new Set(["overdue", "refused", "cloned"]);

const DEVICE: readonly Column<InventoryLine>[] = [
  { title: "Device", width: 0.6, cell: ({ index }) => <a href={`/devices/${index}`}>{index}</a> },
  { title: "Serial number", width: 1.2, cell: ({ serialNumber }) => <Text of={serialNumber} isCut /> },
  { title: "Name", width: 1.6, cell: ({ name }) => <Text of={name} isCut /> },
];
const STATE: Column<InventoryLine> = { title: "State", width: 1.15, cell: (device) => <State device={device} /> };

const COLUMNS: readonly Column<InventoryLine>[] = [
  ...DEVICE,
  { title: "MAC address", width: 1.35, cell: ({ mac }) => (mac === null ? null : <code>{mac}</code>) },
  { title: "Fleet", width: 0.9, cell: ({ fleet }) => <Link kind="fleet" value={String(fleet)} /> },
  STATE,
  {
    title: "Certificate ends",
    width: 1.15,
    cell: ({ certificate }) => certificate && <Ends certificate={certificate} />,
  },
  {
    title: "Last refusal",
    width: 1.1,
    cell: ({ lastRefusal }) =>
      lastRefusal && (
        <>
          {lastRefusal.code}
          <Unproven refusal={lastRefusal} />
        </>
      ),
  },
];

const REFUSALS: readonly Column<InventoryLine>[] = [
  ...DEVICE,
  STATE,
  {
    title: "Refused",
    cell: ({ lastRefusal }) =>
      lastRefusal && (
        <>
          <Time at={lastRefusal.time} ago />
          <Unproven refusal={lastRefusal} />
        </>
      ),
  },
  {
    title: "Reason and remedy",
    width: 3.2,
    cell: ({ lastRefusal }) =>
      lastRefusal && (
        <>
          <Text of={lastRefusal.reason} isCut />
          <span class="block quiet">
            <Text of={lastRefusal.remedy} isCut />
          </span>
        </>
      ),
  },
];

export function Page(): JSX.Element {
  const inventory = useData<Inventory>("/inventory", "blocks");
  return (
    <>
      <Title>Inventory</Title>
      <Loaded of={inventory.error === undefined ? inventory : { ...inventory, value: undefined }} what="the inventory">
        {(value) => <Shown inventory={value} />}
      </Loaded>
    </>
  );
}

function Shown({ inventory }: { inventory: Inventory }): JSX.Element {
  const { devices, fleets, counts, asOf } = inventory;
  const list = useTable<InventoryLine>("/inventory/devices", { freshness: "blocks", names: ["state"] });
  const state = list.place.get("state");
  return (
    <>
      <p class="lead">
        {plural(devices, "device")} in {plural(fleets.length, "fleet")} of this registrar, as of <Time at={asOf} />.
        This page is private, and has no download: <Marked text="`swarmkeep fleet devices`" /> writes such lists.
      </p>
      <Warnings basis={inventory} />
      <div class="tiles">
        {NAMES.map((name) => (
          <div key={name} class="tile">
            <h2>
              <a href={`/inventory?state=${name}`} aria-current={name === state ? "true" : undefined}>
                {SELECTIONS[name]}
              </a>
            </h2>
            <p class={PROBLEMS.has(name) && (counts[name] ?? 0) > 0 ? "big late" : "big"}>
              {counts[name] === null ? "unknown" : count(counts[name])}
            </p>
            <p class="quiet">{NOTES[name]}</p>
          </div>
        ))}
      </div>
      <Card title="Devices">
        <LongTable
          label="Devices"
          columns={state === "refused" ? REFUSALS : COLUMNS}
          keyOf={({ index }) => index}
          list={list}
          empty="This registrar has no devices yet."
          filters={["fleet"]}
          isPrivate
        >
          <select
            aria-label="State"
            value={state}
            onChange={({ currentTarget: { value } }) => list.place.set({ state: value })}
          >
            <option value="">All</option>
            {NAMES.map((name) => (
              <option key={name} value={name}>
                {SELECTIONS[name]}
              </option>
            ))}
          </select>
        </LongTable>
      </Card>
    </>
  );
}
