/** Grants, fleets and batches from their events, with cancellations and transfers. */
import { ZeroAddress } from "ethers";

import * as v from "../../../base/encoding/schema.js";
import { describeSpace } from "../../../ca/core/names/space-words.js";
import { RELEASES } from "../../../ledger/release.js";
import type { Database } from "../../database.js";
import { field, listOf, numberOf, sourceOf, textOf } from "../../records.js";
import type { Args } from "../../json.js";
import type { Source } from "../../lines.js";
import { storedJson } from "../../stored-json.js";
import { splitScopes } from "../../words.js";
import type { IndexedEvent } from "../../view.js";
import type { BatchLine, FleetLine, FleetTotals, FormerTenant, GrantLine, Policy } from "./view.js";
import type { FleetLifetime } from "../../../ca/core/time-left.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS grants (
  grantId INTEGER PRIMARY KEY, registrar TEXT NOT NULL, scopes TEXT NOT NULL, indexes INTEGER NOT NULL, candidates INTEGER NOT NULL,
  expiry INTEGER NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, remaining INTEGER NOT NULL, cancelledIn INTEGER, cancelledBy TEXT
);
CREATE INDEX IF NOT EXISTS grantsByRegistrar ON grants (registrar, grantId);
CREATE INDEX IF NOT EXISTS grantsByExpiry ON grants (expiry, grantId);
CREATE INDEX IF NOT EXISTS grantsByRemaining ON grants (remaining, grantId);
CREATE TABLE IF NOT EXISTS fleets (
  fleetId INTEGER PRIMARY KEY, grantId INTEGER NOT NULL, registrar TEXT NOT NULL, policy TEXT NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, devices INTEGER NOT NULL, batches INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS fleetsByDevices ON fleets (devices, fleetId);
CREATE INDEX IF NOT EXISTS fleetsByLifetime ON fleets (json_extract(policy, '$.maximumLifetime')) WHERE devices > 0;
CREATE INDEX IF NOT EXISTS fleetsByGrant ON fleets (grantId, fleetId);
CREATE INDEX IF NOT EXISTS fleetsByRegistrar ON fleets (registrar, fleetId);
CREATE TABLE IF NOT EXISTS fleetChanges (
  id INTEGER NOT NULL, fleetId INTEGER NOT NULL, formerGrantId INTEGER NOT NULL, formerRegistrar TEXT NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, PRIMARY KEY (fleetId, id)
);
CREATE TABLE IF NOT EXISTS batches (
  base INTEGER PRIMARY KEY, count INTEGER NOT NULL, fleetId INTEGER NOT NULL, grantId INTEGER NOT NULL, batch INTEGER NOT NULL,
  root TEXT NOT NULL, charged INTEGER NOT NULL, block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL,
  id INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS batchesByEvent ON batches (id, time, count);
CREATE INDEX IF NOT EXISTS batchesByFleet ON batches (fleetId, batch, count);
`;

const JOIN_METHODS = ["identity key", "pre-shared key", "PKCS#10 request", "attestation"];

export function applyToFleets(database: Database, event: IndexedEvent): void {
  const { id, name, args, release, block, time, hash } = event;
  switch (name) {
    case "GrantGiven":
      database.run(
        "INSERT INTO grants VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, NULL, NULL)",
        numberOf(args, "grantId"),
        textOf(args, "registrar").toLowerCase(),
        JSON.stringify(listOf(args, "scopes")),
        numberOf(args, "indexes"),
        numberOf(args, "candidates"),
        numberOf(args, "expiry"),
        block,
        time,
        hash,
        numberOf(args, "indexes"),
      );
      return;
    case "GrantCancelled": {
      const grantId = numberOf(args, "grantId");
      // A move may emit the cancellation again, so keep only the first.
      const cancel = "UPDATE grants SET cancelledIn = ?, cancelledBy = ? WHERE grantId = ? AND cancelledIn IS NULL";
      database.run(cancel, block, hash, grantId);
      const fleets = database.all<FleetRow>("SELECT * FROM fleets WHERE grantId = ?", grantId);
      for (const { fleetId } of fleets) changeFleet(database, event, { fleetId, grantId, registrar: ZeroAddress });
      return;
    }
    case "FleetTransferred": {
      const [fleetId, grantId] = [numberOf(args, "fleetId"), numberOf(args, "grantId")];
      return changeFleet(database, event, { fleetId, grantId, registrar: textOf(args, "registrar").toLowerCase() });
    }
    case "FleetRegistered": {
      const grantId = numberOf(args, "grantId");
      const registrar = database.get<{ registrar: string }>(
        "SELECT registrar FROM grants WHERE grantId = ?",
        grantId,
      )?.registrar;
      database.run(
        "INSERT INTO fleets VALUES (?, ?, ?, ?, ?, ?, ?, 0, 0)",
        numberOf(args, "fleetId"),
        grantId,
        registrar ?? "",
        JSON.stringify(policyOf(field(args, "policy") as Args)),
        block,
        time,
        hash,
      );
      return;
    }
    case "BatchAppended": {
      const [fleetId, base, count] = [numberOf(args, "fleetId"), numberOf(args, "base"), numberOf(args, "count")];
      // Emitted again when a mesh moves to other contracts, which copy the batch.
      if (database.get("SELECT 1 FROM batches WHERE base = ?", base) !== undefined) return;
      const grantId =
        database.get<{ grantId: number }>("SELECT grantId FROM fleets WHERE fleetId = ?", fleetId)?.grantId ?? 0;
      // Compute how many of the grant's device indexes the batch uses up. The contract may charge a grant's last batch
      // less, if fewer remain.
      const charged = Number(RELEASES[release].charge(BigInt(count), BigInt(Number.MAX_SAFE_INTEGER)));
      database.run(
        "INSERT INTO batches VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        base,
        count,
        fleetId,
        grantId,
        numberOf(args, "batch"),
        textOf(args, "manifestRoot"),
        charged,
        block,
        time,
        hash,
        id,
      );
      addToSums(database, { fleetId, grantId, devices: count, batches: 1, charged });
      return;
    }
    default:
  }
}

type Management = Pick<FleetRow, "fleetId" | "grantId" | "registrar">;

/** Keeps the previous grant and registrar, for the fleet's history and for a reorganisation of the chain. */
function changeFleet(database: Database, { id, block, time, hash }: IndexedEvent, next: Management): void {
  database.run(
    `INSERT INTO fleetChanges SELECT ?, fleetId, grantId, registrar, ?, ?, ? FROM fleets
     WHERE fleetId = ? AND (grantId != ? OR registrar != ?)`,
    id,
    block,
    time,
    hash,
    next.fleetId,
    next.grantId,
    next.registrar,
  );
  setManagement(database, next);
}

function setManagement(database: Database, { fleetId, grantId, registrar }: Management): void {
  database.run("UPDATE fleets SET grantId = ?, registrar = ? WHERE fleetId = ?", grantId, registrar, fleetId);
}

/** Returns the grants and registrars that a fleet had before, the newest first. */
export function formerTenants(database: Database, fleetId: number, most: number): FormerTenant[] {
  const rows = database.all<Source & Omit<Management, "fleetId">>(
    `SELECT formerGrantId AS grantId, formerRegistrar AS registrar, block, time, hash FROM fleetChanges
     WHERE fleetId = ? AND formerRegistrar != ? ORDER BY id DESC LIMIT ?`,
    fleetId,
    ZeroAddress,
    most,
  );
  return rows.map((row) => ({ grantId: row.grantId, registrar: row.registrar, ended: sourceOf(row) }));
}

interface Sums {
  readonly fleetId: number;
  readonly grantId: number;
  readonly devices: number;
  readonly batches: number;
  readonly charged: number;
}

/** Fleets and grants contain sums of their batches, by which they are sorted. */
function addToSums(database: Database, { fleetId, grantId, devices, batches, charged }: Sums): void {
  const fleets = "UPDATE fleets SET devices = devices + ?, batches = batches + ? WHERE fleetId = ?";
  database.run(fleets, devices, batches, fleetId);
  database.run("UPDATE grants SET remaining = remaining - ? WHERE grantId = ?", charged, grantId);
}

function policyOf(policy: Args): Policy {
  const bits = numberOf(policy, "joinMethods");
  return {
    scopes: listOf(policy, "scopes"),
    maximumLifetime: numberOf(policy, "maximumLifetime"),
    quota: numberOf(policy, "quota"),
    joinMethods: JOIN_METHODS.filter((_, i) => ((bits >> i) & 1) === 1),
    graceSeconds: numberOf(policy, "graceSeconds"),
  };
}

export function forgetFleetsAbove(database: Database, block: number): void {
  const gone = database.all<Sums>(
    `SELECT fleetId, grantId, -sum(count) AS devices, -count(*) AS batches, -sum(charged) AS charged
     FROM batches WHERE block > ? GROUP BY fleetId, grantId`,
    block,
  );
  for (const sums of gone) addToSums(database, sums);
  const undone = database.all<Management>(
    "SELECT fleetId, formerGrantId AS grantId, formerRegistrar AS registrar FROM fleetChanges WHERE block > ? ORDER BY id DESC",
    block,
  );
  for (const former of undone) setManagement(database, former);
  database.run("UPDATE grants SET cancelledIn = NULL, cancelledBy = NULL WHERE cancelledIn > ?", block);
  for (const table of ["grants", "fleets", "fleetChanges", "batches"])
    database.run(`DELETE FROM ${table} WHERE block > ?`, block);
}

export interface GrantRow extends Source {
  readonly grantId: number;
  readonly registrar: string;
  readonly scopes: string;
  readonly indexes: number;
  readonly candidates: number;
  readonly expiry: number;
  /**
   * Device indexes left in the grant. Negative if the last batch used it up, since the contract then charges only what
   * remains.
   */
  readonly remaining: number;
  /** The hash of the transaction that cancelled the grant. */
  readonly cancelledBy: string | null;
}

export interface FleetRow extends Source {
  readonly fleetId: number;
  readonly grantId: number;
  readonly registrar: string;
  readonly policy: string;
  readonly devices: number;
  readonly batches: number;
}

export interface BatchRow extends Source {
  readonly base: number;
  readonly count: number;
  readonly fleetId: number;
  readonly batch: number;
  readonly root: string;
}

export function grantLine(row: GrantRow): GrantLine {
  const { grantId, registrar, scopes, indexes, candidates, expiry, remaining, cancelledBy } = row;
  const all = storedJson(v.strings, scopes);
  const { deviceScopes, names } = splitScopes(all);
  return {
    grantId,
    registrar,
    scopes: all,
    deviceScopes,
    names,
    meanings: names.map(describeSpace),
    indexes,
    left: cancelledBy === null ? Math.max(0, remaining) : 0,
    candidates,
    expiry,
    ...(cancelledBy === null ? {} : { cancelledBy }),
    source: sourceOf(row),
  };
}

const POLICY = v.object({
  scopes: v.strings,
  maximumLifetime: v.number(),
  quota: v.number(),
  joinMethods: v.strings,
  graceSeconds: v.number(),
});

export function fleetLine(row: FleetRow): FleetLine {
  const { fleetId, grantId, registrar, policy, devices, batches } = row;
  return {
    fleetId,
    grantId,
    registrar,
    policy: storedJson(POLICY, policy),
    devices,
    batches,
    source: sourceOf(row),
  };
}

export function batchLine(row: BatchRow): BatchLine {
  const { fleetId, batch, root, base, count } = row;
  return { fleetId, batch, manifestRoot: root, base, count, source: sourceOf(row) };
}

export function fleetTotals(database: Database): FleetTotals {
  const count = (sql: string): number => database.get<{ count: number | null }>(sql)?.count ?? 0;
  return {
    grants: count("SELECT count(*) AS count FROM grants"),
    fleets: count("SELECT count(*) AS count FROM fleets"),
    devices: count("SELECT sum(count) AS count FROM batches"),
  };
}

/** The account that managed a device at the time of an event. */
export function registrarOfDevice(database: Database, index: number, eventId: number): string | undefined {
  const fleetId = batchOfDevice(database, index)?.fleetId ?? 0;
  const next = "SELECT formerRegistrar FROM fleetChanges WHERE fleetId = ? AND id > ? ORDER BY id LIMIT 1";
  const former = database.get<{ formerRegistrar: string }>(next, fleetId, eventId)?.formerRegistrar;
  return (
    former ?? database.get<{ registrar: string }>("SELECT registrar FROM fleets WHERE fleetId = ?", fleetId)?.registrar
  );
}

/** The batch that contains a device. */
export function batchOfDevice(database: Database, index: number): BatchRow | undefined {
  const row = database.get<BatchRow>("SELECT * FROM batches WHERE base <= ? ORDER BY base DESC LIMIT 1", index);
  return row !== undefined && index < row.base + row.count ? row : undefined;
}

/** Returns the fleet with the shortest certificates, if any fleet has devices. */
export function shortestLived(database: Database): FleetLifetime[] {
  return database.all(
    "SELECT fleetId, json_extract(policy, '$.maximumLifetime') AS lifetime FROM fleets WHERE devices > 0 ORDER BY lifetime LIMIT 1",
  );
}
