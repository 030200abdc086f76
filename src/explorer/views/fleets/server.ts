/** Lists fleets and grants, and shows a single tenant, fleet or device. */
import { drlPosition } from "../../../ca/core/drl.js";
import type { Page } from "../../lines.js";
import { DEVICE, FLEET, GRANT, TENANT, wholeNumber } from "../../parameters.js";
import { type Query, notFound, numberIn } from "../../query.js";
import { readPage } from "../../lists.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { attestationOf } from "../attestation/server.js";
import { changesOfDevice, countsNow, listingOf } from "../revocation/table.js";
import {
  TABLES,
  type BatchRow,
  type FleetRow,
  type GrantRow,
  applyToFleets,
  batchLine,
  batchOfDevice,
  fleetLine,
  fleetTotals,
  forgetFleetsAbove,
  formerTenants,
  grantLine,
} from "./table.js";
import {
  type BatchLine,
  type DeviceDetail,
  type FleetDetail,
  type FleetLine,
  type FleetTotals,
  type GrantLine,
  type TenantDetail,
  manifest,
} from "./view.js";

const MOST = 200;

function deviceOf(context: ViewContext, index: number): DeviceDetail | undefined {
  const { database } = context;
  const batch = batchOfDevice(database, index);
  if (batch === undefined) return undefined;
  const fleet = database.get<FleetRow>("SELECT * FROM fleets WHERE fleetId = ?", batch.fleetId) as FleetRow;
  const changes = changesOfDevice(database, index);
  const { position: word, bit } = drlPosition(index);
  const attestation = context.views.has("attestation") ? attestationOf(context, index, batch.fleetId) : undefined;
  return {
    index,
    fleet: fleetLine(fleet),
    batch: batchLine(batch),
    word,
    bit,
    ...listingOf(database, index),
    ...(attestation === undefined ? {} : { attestation }),
    changes,
  };
}

/** Returns the SQL for all rows of a table, or only those of the registrar in the request's `account` filter. */
function ofTenant(table: "fleets" | "grants", query: Query): { sql: string; values: string[] } {
  return query.text("account") === undefined
    ? { sql: `SELECT * FROM ${table}`, values: [] }
    : { sql: `SELECT * FROM ${table} WHERE registrar = ?`, values: [query.hex("account")] };
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  apply: applyToFleets,
  forgetAbove: forgetFleetsAbove,
  routes: [
    {
      path: "/fleets",
      about: "Fleets with their policies and numbers of devices",
      parameters: { grant: wholeNumber("number of their grant") },
      list: { sorts: { devices: "devices", account: "registrar" }, filters: ["account", "fleet"] },
      answer({ database }, query): Page<FleetLine> {
        const grantId = query.optionalNumber("grant");
        return readPage<FleetRow, FleetLine>(database, query, {
          ...(grantId === undefined
            ? ofTenant("fleets", query)
            : { sql: "SELECT * FROM fleets WHERE grantId = ?", values: [grantId] }),
          key: "fleetId",
          isOfAccount: ({ registrar }, _, account) => registrar === account,
          isOfFleet: (row, _, fleetId) => row.fleetId === fleetId,
          item: fleetLine,
        });
      },
    },
    {
      path: "/grants",
      about: "Grants to registrars, and what is left of them",
      list: { sorts: { expiry: "expiry", left: "remaining", account: "registrar" }, filters: ["account", "fleet"] },
      answer({ database }, query): Page<GrantLine> {
        return readPage<GrantRow, GrantLine>(database, query, {
          ...ofTenant("grants", query),
          key: "grantId",
          isOfAccount: ({ registrar }, _, account) => registrar === account,
          isOfFleet: ({ grantId }, _, fleetId) =>
            database.get("SELECT 1 FROM fleets WHERE fleetId = ? AND grantId = ?", fleetId, grantId) !== undefined,
          item: grantLine,
        });
      },
    },
    {
      path: "/fleet-totals",
      about: "Numbers of grants, fleets and devices",
      answer: ({ database }): FleetTotals => fleetTotals(database),
    },
    {
      path: "/fleets/:fleet",
      about: "A fleet with its grant and its newest 200 batches of devices",
      missing: "the fleet does not exist",
      parameters: { fleet: FLEET },
      answer({ database }, query): FleetDetail {
        const fleetId = query.number("fleet");
        const row = database.get<FleetRow>("SELECT * FROM fleets WHERE fleetId = ?", fleetId);
        if (row === undefined) throw notFound(`fleet ${fleetId}`);
        const grant = database.get<GrantRow>("SELECT * FROM grants WHERE grantId = ?", row.grantId) as GrantRow;
        const batches = database.all<BatchRow>(
          "SELECT * FROM batches WHERE fleetId = ? ORDER BY batch DESC LIMIT ?",
          fleetId,
          MOST,
        );
        const refused = countsNow(database, fleetId);
        const former = formerTenants(database, fleetId, MOST);
        return { ...fleetLine(row), ...refused, grant: grantLine(grant), former, list: batches.map(batchLine) };
      },
    },
    {
      path: "/fleets/:fleet/batches",
      about: "Batches of devices of a fleet; a search for a number finds the batch of that device",
      parameters: { fleet: FLEET },
      list: {},
      answer: ({ database }, query): Page<BatchLine> =>
        readPage<BatchRow, BatchLine>(database, query, {
          sql: "SELECT * FROM batches WHERE fleetId = ?",
          values: [query.number("fleet")],
          key: "batch",
          isOfDevice: ({ base, count }, index) => index >= base && index < base + count,
          item: batchLine,
        }),
    },
    {
      path: "/tenants/:account",
      about: "The newest 200 grants and fleets of a registrar",
      missing: "the account never had a grant",
      parameters: { account: TENANT },
      answer({ database }, query): TenantDetail {
        const account = query.hex("account");
        const grants = database.all<GrantRow>(
          "SELECT * FROM grants WHERE registrar = ? ORDER BY grantId DESC LIMIT ?",
          account,
          MOST,
        );
        if (grants.length === 0) throw notFound(`registrar ${account}: it never had a grant`);
        const fleets = database.all<FleetRow>(
          "SELECT * FROM fleets WHERE registrar = ? ORDER BY fleetId DESC LIMIT ?",
          account,
          MOST,
        );
        return {
          account,
          grants: grants.map(grantLine),
          fleets: fleets.map(fleetLine),
        };
      },
    },
    {
      path: "/grants/:grant",
      about: "A grant with its newest 200 fleets",
      missing: "the grant does not exist",
      parameters: { grant: GRANT },
      answer({ database }, query): GrantLine & { readonly fleets: readonly FleetLine[] } {
        const grantId = query.number("grant");
        const row = database.get<GrantRow>("SELECT * FROM grants WHERE grantId = ?", grantId);
        if (row === undefined) throw notFound(`grant ${grantId}`);
        const fleets = database.all<FleetRow>(
          "SELECT * FROM fleets WHERE grantId = ? ORDER BY fleetId DESC LIMIT ?",
          grantId,
          MOST,
        );
        return { ...grantLine(row), fleets: fleets.map(fleetLine) };
      },
    },
    {
      path: "/devices/:index",
      about:
        "A device: its fleet and batch, whether it is revoked or held, its attestation, and each change with its transaction",
      missing: "no batch has this index",
      parameters: { index: DEVICE },
      answer(context, query): DeviceDetail {
        const index = query.number("index");
        const device = deviceOf(context, index);
        if (device === undefined) throw notFound(`device ${index}: no batch has this index`);
        return device;
      },
    },
  ],
  search({ database }, text) {
    const device = numberIn(text, "device", 13);
    const fleet = numberIn(text, "fleet");
    const hasDevice = device !== undefined && batchOfDevice(database, device) !== undefined;
    const hasFleet = fleet !== undefined && database.get("SELECT 1 FROM fleets WHERE fleetId = ?", fleet) !== undefined;
    return [
      ...(hasDevice ? [{ kind: "Device", title: `Device ${device}`, path: `/devices/${device}` }] : []),
      ...(hasFleet ? [{ kind: "Fleet", title: `Fleet ${fleet}`, path: `/fleets/${fleet}` }] : []),
    ];
  },
};
