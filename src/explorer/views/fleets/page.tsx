import type { JSX } from "preact";

import { presentViews, useData, useTable } from "../../web/data.js";
import { count, plural, span } from "../../web/format.js";
import { Badge, Card, Countdown, Facts, From, Link, Loaded, Name, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable } from "../../web/table.js";
import { ShardsCard } from "../shards/parts.js";
import { Device } from "./device.js";
import { policyFacts, tenant } from "./parts.js";
import type { BatchLine, FleetDetail, FleetLine, FleetTotals, GrantLine, TenantDetail } from "./view.js";
import { isLasting } from "../../../base/statements/grant-term.js";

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

const CHARGED = "Each device counts once against its grant; contracts of release 2 count a batch as a multiple of 256.";

const GRANTS: readonly Column<GrantLine>[] = [
  { title: "Grant", sort: "", width: 0.6, cell: ({ grantId }) => <Link kind="grant" value={String(grantId)} /> },
  { title: "Registrar", sort: "account", width: 1.2, cell: ({ registrar }) => tenant(registrar) },
  {
    title: "Scopes and names",
    width: 2,
    cell: ({ deviceScopes, names }) => <Lines texts={[...deviceScopes, ...names]} />,
  },
  { title: "Left", sort: "left", width: 2, cell: (grant) => <Left grant={grant} /> },
  { title: "Expires", sort: "expiry", width: 1.4, cell: ({ expiry }) => <Ends at={expiry} /> },
  { title: "Given by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const FLEETS: readonly Column<FleetLine>[] = [
  { title: "Fleet", sort: "", width: 1.3, cell: ({ fleetId }) => <Link kind="fleet" value={String(fleetId)} /> },
  { title: "Registrar", sort: "account", width: 1.2, cell: ({ registrar }) => tenant(registrar) },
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

/** A name can contain commas and text from right to left, so each has a line of its own. */
function Lines({ texts }: { texts: readonly string[] }): JSX.Element {
  return (
    <>
      {texts.map((text) => (
        <div key={text}>{text}</div>
      ))}
    </>
  );
}

function Left({ grant: { left, indexes, deviceScopes, cancelledBy } }: { grant: GrantLine }): JSX.Element {
  if (cancelledBy !== undefined)
    return <Link kind="transaction" value={cancelledBy} label="cancelled by the committee" />;
  if (deviceScopes.length === 0) return <span class="quiet">names only</span>;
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
  if (isLasting(at)) return <>with the root</>;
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
          ? "Registrars register devices within their grants."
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

/**
 * Shows how many devices are neither revoked nor held. Only devices and validators know which of them currently have a
 * certificate.
 */
function Devices({ fleet: { fleetId, devices, revoked, held } }: { fleet: FleetDetail }): JSX.Element {
  const refused = [
    ...(revoked === 0 ? [] : [`${count(revoked)} revoked`]),
    ...(held === 0 ? [] : [`${count(held)} held`]),
  ].join(" and ");
  return (
    <>
      {count(devices)} registered, <strong>{count(devices - revoked - held)} accepted</strong>
      {refused === "" ? "" : ", "}
      {refused === "" ? null : <a href={`/revocation?fleet=${fleetId}`}>{refused}</a>}.{" "}
      <span class="quiet">
        Accepted devices are not on the revocation list. The ledger does not record which of them have a certificate
        {presentViews.value?.has("inventory") === true ? (
          <>
            ; the <a href={`/inventory?fleet=${fleetId}`}>inventory</a> does
          </>
        ) : null}
        .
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
                  ["Registrar", tenant(fleet.registrar)],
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
                  fleet.former.length > 0 && [
                    "Before",
                    fleet.former.map(({ grantId, registrar, ended }) => (
                      <div>
                        {tenant(registrar)} with{" "}
                        <Link kind="grant" value={String(grantId)} label={`grant ${grantId}`} />, until{" "}
                        <From source={ended} />
                      </div>
                    )),
                  ],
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
      <Title kind="Registrar">
        <span class="mono">{account.toLowerCase()}</span>
        <Name of={account} />
      </Title>
      <p>
        <Link kind="address" value={account} label="Activity of this account" />
      </p>
      <Loaded of={detail} what="the registrar">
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
                empty="This registrar has not registered a fleet yet."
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
                  ["Registrar", tenant(grant.registrar)],
                  grant.deviceScopes.length > 0 && ["Scopes", grant.deviceScopes.join(", ")],
                  grant.names.length > 0 && ["Names and usages", <Lines texts={grant.meanings} />],
                  (grant.deviceScopes.length > 0 || grant.cancelledBy !== undefined) && [
                    "Budget",
                    <Left grant={grant} />,
                  ],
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
