import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { capital, count, plural, span } from "../../web/format.js";
import { Badge, Card, Countdown, Empty, Facts, From, Hex, Link, Loaded, Name, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { ProofBox } from "../../web/proof.js";
import { type Column, LongTable, Table } from "../../web/table.js";
import { ShardsCard } from "../shards/parts.js";
import type {
  BatchLine,
  DeviceDetail,
  FleetDetail,
  FleetLine,
  FleetTotals,
  GrantLine,
  Policy,
  TenantDetail,
} from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  switch (path) {
    case "/fleets/:fleet":
      return <Fleet id={parameters["fleet"] ?? ""} />;
    case "/tenants/:account":
      return <Tenant account={parameters["account"] ?? ""} />;
    case "/grants/:grant":
      return <Grant id={parameters["grant"] ?? ""} />;
    case "/devices/:index":
      return <Device index={parameters["index"] ?? ""} />;
    default:
      return <All />;
  }
}

const CHARGED = "A batch takes up a multiple of 256 devices of its tenant's grant.";

const tenant = (account: string): JSX.Element => <Link kind="tenant" value={account} />;

const GRANTS: readonly Column<GrantLine>[] = [
  { title: "Grant", sort: "", width: 0.6, cell: ({ grantId }) => <Link kind="grant" value={String(grantId)} /> },
  { title: "Tenant", sort: "account", width: 1.2, cell: ({ registrar }) => tenant(registrar) },
  { title: "Scopes", width: 2, cell: ({ scopes }) => scopes.join(", ") },
  { title: "Left", sort: "left", width: 2, cell: (grant) => <Left grant={grant} /> },
  { title: "Expires", sort: "expiry", width: 1.4, cell: ({ expiry }) => <Ends at={expiry} /> },
  { title: "Given by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const FLEETS: readonly Column<FleetLine>[] = [
  { title: "Fleet", sort: "", width: 0.6, cell: ({ fleetId }) => <Link kind="fleet" value={String(fleetId)} /> },
  { title: "Tenant", sort: "account", width: 1.2, cell: ({ registrar }) => tenant(registrar) },
  { title: "Devices", sort: "devices", isNumber: true, cell: ({ devices }) => count(devices) },
  { title: "Scopes", width: 2, cell: ({ policy }) => policy.scopes.join(", ") },
  { title: "Longest certificate", width: 1.4, cell: ({ policy }) => span(policy.maximumLifetime) },
  { title: "Registered by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const BATCHES: readonly Column<BatchLine>[] = [
  { title: "Batch", sort: "", width: 0.5, cell: ({ batch }) => batch },
  {
    title: "Devices",
    width: 2,
    cell: ({ base, count: many }) => (
      <>
        <Link kind="device" value={String(base)} /> to <Link kind="device" value={String(base + many - 1)} />{" "}
        <span class="quiet">({count(many)})</span>
      </>
    ),
  },
  { title: "Manifest root", width: 2, cell: ({ manifestRoot }) => <code class="break">{manifestRoot}</code> },
  { title: "Registered by", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

function Left({ grant: { left, indexes } }: { grant: GrantLine }): JSX.Element {
  return (
    <span class="meter">
      <span>
        <strong>{count(left)}</strong> of {plural(indexes, "device")} left
      </span>
      <meter min={0} max={indexes} value={left} aria-label={`${count(left)} of ${count(indexes)} left`} />
    </span>
  );
}

function Ends({ at }: { at: number }): JSX.Element {
  return at < Date.now() / 1000 ? (
    <>
      <Badge tone="warning">expired</Badge> <Time at={at} />
    </>
  ) : (
    <>
      <Time at={at} />{" "}
      <span class="quiet">
        (<Countdown to={at} />)
      </span>
    </>
  );
}

function All(): JSX.Element {
  const totals = useData<FleetTotals>("/fleet-totals");
  const grants = useTable<GrantLine>("/grants", { prefix: "grants" });
  const fleets = useTable<FleetLine>("/fleets");
  return (
    <>
      <Title>Fleets</Title>
      <p class="lead">
        {totals.value === undefined
          ? "Tenants register devices within their grants."
          : `${plural(totals.value.devices, "device")} in ${plural(totals.value.fleets, "fleet")}, under ${plural(totals.value.grants, "grant")}.`}{" "}
        The ledger keeps one hash for each batch of devices; a device is found by its index. {CHARGED}
      </p>
      <Card title="Who may register devices">
        <LongTable
          label="Grants"
          columns={GRANTS}
          keyOf={({ grantId }) => grantId}
          list={grants}
          empty="There are no grants yet."
          filters={["account", "fleet"]}
        />
      </Card>
      <Card title="Fleets" id="list-of-fleets">
        <LongTable
          label="Fleets"
          columns={FLEETS}
          keyOf={({ fleetId }) => fleetId}
          list={fleets}
          empty="There are no fleets yet."
          filters={["account", "fleet"]}
        />
      </Card>
    </>
  );
}

function policyFacts({
  scopes,
  maximumLifetime,
  quota,
  joinMethods,
  graceSeconds,
}: Policy): readonly (readonly [string, string])[] {
  return [
    ["Scopes of its certificates", scopes.join(", ")],
    ["Longest certificate", span(maximumLifetime)],
    ["Certificates per period", plural(quota, "for each device", "for each device")],
    ["Join methods", joinMethods.join(", ")],
    ["Renewal after expiry", graceSeconds === 0 ? "not possible" : `for ${span(graceSeconds)}`],
  ];
}

/** How many devices are accepted. Whether one has a certificate now is only known to the device and validators. */
function Devices({ fleet: { fleetId, devices, revoked, held } }: { fleet: FleetDetail }): JSX.Element {
  const refused = [
    ...(revoked === 0 ? [] : [`${count(revoked)} revoked`]),
    ...(held === 0 ? [] : [`${count(held)} held`]),
  ].join(" and ");
  return (
    <>
      {count(devices)} registered, <strong>{count(devices - revoked - held)} active</strong>
      {refused === "" ? "" : ", "}
      {refused === "" ? null : <a href={`/revocation?fleet=${fleetId}`}>{refused}</a>}.{" "}
      <span class="quiet">
        Active devices are not on the revocation list. The ledger does not record which of them have a certificate.
      </span>
    </>
  );
}

function Fleet({ id }: { id: string }): JSX.Element {
  const detail = useData<FleetDetail>(`/fleets/${id}`);
  const batches = useTable<BatchLine>(`/fleets/${id}/batches`);
  return (
    <>
      <Title kind="Fleet">
        {id}
        <Name of={`fleet ${id}`} />
      </Title>
      <Loaded of={detail} what="the fleet">
        {(fleet) => (
          <>
            <Card title="Policy">
              <Facts
                list={[
                  ["Tenant", tenant(fleet.registrar)],
                  ["Devices", <Devices fleet={fleet} />],
                  ...policyFacts(fleet.policy),
                  [
                    "Grant",
                    <>
                      <Link kind="grant" value={String(fleet.grantId)} label={`Grant ${fleet.grantId}`} />:{" "}
                      <Left grant={fleet.grant} />
                    </>,
                  ],
                  ["Registered", <From source={fleet.source} />],
                ]}
              />
            </Card>
            <ShardsCard of="fleet" index={fleet.fleetId} />
            <Card title="Batches of devices">
              <LongTable label="Batches" columns={BATCHES} keyOf={({ batch }) => batch} list={batches} />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function Tenant({ account }: { account: string }): JSX.Element {
  const detail = useData<TenantDetail>(`/tenants/${account}`);
  const grants = useTable<GrantLine>(`/grants?account=${encodeURIComponent(account)}`, { prefix: "grants" });
  const fleets = useTable<FleetLine>(`/fleets?account=${encodeURIComponent(account)}`);
  return (
    <>
      <Title kind="Tenant">
        <span class="mono">{account.toLowerCase()}</span>
        <Name of={account} />
      </Title>
      <p>
        <Link kind="address" value={account} label="Activity of this account" />
      </p>
      <Loaded of={detail} what="the tenant">
        {() => (
          <>
            <Card title="Grants, and their remaining budget">
              <LongTable label="Grants" columns={GRANTS} keyOf={({ grantId }) => grantId} list={grants} />
              <p class="quiet">{CHARGED}</p>
            </Card>
            <Card title="Fleets">
              <LongTable
                label="Fleets"
                columns={FLEETS}
                keyOf={({ fleetId }) => fleetId}
                list={fleets}
                filters={["fleet"]}
                empty="This tenant has not registered a fleet yet."
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function Grant({ id }: { id: string }): JSX.Element {
  const detail = useData<GrantLine>(`/grants/${id}`);
  const fleets = useTable<FleetLine>(`/fleets?grant=${encodeURIComponent(id)}`);
  return (
    <>
      <Title kind="Grant">{id}</Title>
      <Loaded of={detail} what="the grant">
        {(grant) => (
          <>
            <Card title="Terms">
              <Facts
                list={[
                  ["Tenant", tenant(grant.registrar)],
                  ["Where", grant.scopes.join(", ")],
                  ["Budget", <Left grant={grant} />],
                  grant.candidates > 0 && ["Candidates for the committee", plural(grant.candidates, "gateway")],
                  ["Expires", <Ends at={grant.expiry} />],
                  ["Given", <From source={grant.source} />],
                ]}
              />
            </Card>
            <Card title="Fleets under this grant">
              <LongTable
                label="Fleets"
                columns={FLEETS}
                keyOf={({ fleetId }) => fleetId}
                list={fleets}
                filters={["fleet"]}
                empty="There are no fleets under this grant yet."
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

/** Names the account that ordered a revocation or hold, and the number of its devices. */
function Ordered({
  change: { id, by, count: many, source },
}: {
  change: DeviceDetail["changes"][number];
}): JSX.Element {
  return (
    <>
      {by === undefined ? null : (
        <>
          Ordered by <Link kind="address" value={by} />
          {many === 1 ? "" : " "}
          {many === 1 ? null : <a href={`/revocation/changes/${id}`}>for {count(many)} devices</a>},{" "}
        </>
      )}
      <From source={source} />.
    </>
  );
}

function Device({ index }: { index: string }): JSX.Element {
  const detail = useData<DeviceDetail>(`/devices/${index}`);
  return (
    <>
      <Title kind="Device">{index}</Title>
      <Loaded of={detail} what="the device">
        {(device) => {
          const revocation = device.changes.find(({ kind }) => kind === "revoked");
          const hold = device.changes.findLast(
            ({ kind, reason }, i, all) =>
              kind === "held" && !all.slice(i).some((one) => one.kind === "released" && !one.reason === !reason),
          );
          return (
            <>
              <Card title="Revocation">
                {revocation !== undefined ? (
                  <p class="answer bad">
                    <Badge tone="bad">revoked</Badge> Permanently revoked since <Time at={revocation.source.time} />,
                    reason: {revocation.reason}. <Ordered change={revocation} />
                  </p>
                ) : device.held && hold !== undefined ? (
                  <p class="answer warning">
                    <Badge tone="warning">held</Badge> Held{" "}
                    {hold.reason === "" ? "by its registrar" : "because of its attestation"} since{" "}
                    <Time at={hold.source.time} />; it is refused until it is released. <Ordered change={hold} />
                  </p>
                ) : (
                  <p class="answer good">
                    <Badge tone="good">not revoked</Badge> The device is not on the revocation list.
                  </p>
                )}
                {device.changes.length === 0 ? (
                  <Empty>There are no changes.</Empty>
                ) : (
                  <Table
                    label="Changes in the revocation list"
                    columns={[
                      {
                        title: "When",
                        cell: ({ source }: DeviceDetail["changes"][number]) => <Time at={source.time} />,
                      },
                      {
                        title: "What",
                        width: 2,
                        cell: ({ kind, reason }) => `${capital(kind)}${reason === "" ? "" : `: ${reason}`}`,
                      },
                      {
                        title: "Ordered by",
                        cell: ({ by }) => (by === undefined ? null : <Link kind="address" value={by} />),
                      },
                      { title: "Transaction", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
                    ]}
                    keyOf={({ id }) => id}
                    items={device.changes}
                  />
                )}
              </Card>
              <Card title="Revocation proof">
                <ProofBox index={device.index} isRefused={revocation !== undefined || device.held} />
              </Card>
              <ShardsCard of="device" index={device.index} isRefused={revocation !== undefined || device.held} />
              <Card title="Registration">
                <Facts
                  list={[
                    [
                      "Fleet",
                      <Link
                        kind="fleet"
                        value={String(device.fleet.fleetId)}
                        label={`Fleet ${device.fleet.fleetId}`}
                      />,
                    ],
                    ["Tenant", tenant(device.fleet.registrar)],
                    [
                      "Batch",
                      `${device.batch.batch}, of devices ${count(device.batch.base)} to ${count(device.batch.base + device.batch.count - 1)}`,
                    ],
                    ["Manifest root", <Hex value={device.batch.manifestRoot} />],
                    ["Registered", <From source={device.batch.source} />],
                    ["Position in the revocation list", `bit ${device.bit} of word ${count(device.word)}`],
                    ...policyFacts(device.fleet.policy),
                  ]}
                />
              </Card>
            </>
          );
        }}
      </Loaded>
    </>
  );
}
