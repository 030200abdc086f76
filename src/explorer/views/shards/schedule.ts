/**
 * Determines the current version of a subject's shards by the rules of `IShardMap`, and the time of the next one. A
 * map's subject is a whole fleet or a single device.
 */
import { servedVersion } from "../../../shards/ledger/served-version.js";
import { type MapStatus, limitConcerns, mapStatus } from "../../../shards/ledger/shard-map-state.js";
import { isJoint } from "../../../shards/core/joint/settings.js";
import { SCHEME } from "../../../shards/keys/splitting.js";
import type { Database } from "../../database.js";
import { sourceOf } from "../../records.js";
import { jointFields } from "./joint.js";
import { type LimitRow, type VersionRow, holdersOfRow, sourceOfChange, versionNow } from "./table.js";
import type { Limit, Schedule, ShardsOf, Turn, VersionLine } from "./view.js";

/** Number of earlier versions to check for one that is still valid; the grace of older ones is over. */
const LOOKED_BACK = 16;
/** Maximum number of fleets in the overview. */
const FLEETS = 64;
/** Maximum number of scope limits on a device's page. */
const SCOPES = 20;

export function versionLine(database: Database, row: VersionRow, now: number): VersionLine {
  const { fleetId, subject, version, scheme, threshold, shards, replicas, root } = row;
  const { validFrom, rotationSeconds } = row;
  // An invalidation is a version's last change, so the row has its time.
  const invalidated = row.invalidated === 1;
  const graceSeconds = invalidated ? 0 : row.graceSeconds;
  const next = versionNow(database, fleetId, subject, version + 1);
  const end = Math.min(row.validUntil, next?.validFrom ?? Infinity, invalidated ? row.time : Infinity);
  const status: MapStatus = mapStatus({ validFrom, end, graceSeconds, invalidated }, now);
  return {
    fleetId,
    subject,
    version,
    status,
    scheme: scheme === SCHEME.shamir ? "Shamir" : "segments",
    threshold,
    shards,
    replicas,
    validFrom,
    // A version that was replaced or invalidated before its start was never valid.
    validUntil: Math.max(end, validFrom),
    graceSeconds,
    rotationSeconds,
    root,
    holders: holdersOfRow(row)?.length,
    source: sourceOfChange(database, row.putId),
    ...(isJoint(row.holders) && jointFields(database, row, end + graceSeconds)),
  };
}

/** Returns a map's current and newest versions, and when the next one is due; undefined if the subject has no map. */
export function scheduleOf(database: Database, fleetId: number, subject: string, now: number): Schedule | undefined {
  const rows = database.all<VersionRow>(
    "SELECT * FROM shardVersions WHERE fleetId = ? AND subject = ? AND until IS NULL ORDER BY version DESC LIMIT ?",
    fleetId,
    subject,
    LOOKED_BACK,
  );
  const lines = rows.map((row) => versionLine(database, row, now));
  const [latest] = lines;
  if (latest === undefined) return undefined;
  const current = servedVersion(lines.toReversed(), now, (line) => ({ ...line, isJoint: line.joint !== undefined }));
  const turn = turnOf(latest, lines);
  return {
    fleetId,
    subject,
    latest,
    ...(current === undefined ? {} : { current }),
    ...(turn === undefined ? {} : { turn }),
  };
}

function turnOf(latest: VersionLine, lines: readonly VersionLine[]): Turn | undefined {
  // The earliest of several pending versions.
  const coming = lines.findLast(({ status }) => status === "pending");
  if (coming !== undefined)
    return { kind: "begins", version: coming.version, at: coming.validFrom, source: coming.source };
  if (latest.status === "invalidated") return undefined;
  // Joint keys rotate within their version.
  const planned = latest.joint === undefined ? latest.validFrom + latest.rotationSeconds : Infinity;
  const at = Math.min(planned, latest.validUntil);
  return { kind: "due", version: latest.version + 1, at };
}

/** Schedules of the newest fleets that have a map. */
export function schedulesOfFleets(database: Database, now: number): readonly Schedule[] {
  const rows = database.all<{ fleetId: number }>(
    "SELECT fleetId FROM shardVersions INDEXED BY shardMapsOfFleets WHERE isFirst = 1 AND subject = '0' ORDER BY id DESC LIMIT ?",
    FLEETS,
  );
  return rows.flatMap(({ fleetId }) => scheduleOf(database, fleetId, "0", now) ?? []);
}

/**
 * Returns the schedule of the device's own shard map if that map has a valid version, and otherwise the fleet's
 * schedule.
 */
export function scheduleOfDevice(
  database: Database,
  fleetId: number,
  index: number,
  now: number,
): Schedule | undefined {
  const own = scheduleOf(database, fleetId, String(index + 1), now);
  return own?.current === undefined ? (scheduleOf(database, fleetId, "0", now) ?? own) : own;
}

export function limitOf({ kind, name, ends, ...row }: LimitRow): Limit {
  return { kind, name, until: ends, source: sourceOf(row) };
}

/**
 * Returns the limits that exclude a device from its shards: device limits first, then the fleet's scope limits. Without
 * `index`, returns only the scope limits.
 */
export function limitsOn(
  database: Database,
  { fleetId, index, validFrom, now }: { fleetId: number; index?: number; validFrom: number | undefined; now: number },
): ShardsOf["limits"] {
  const own = database.all<LimitRow>(
    "SELECT * FROM shardLimits WHERE fleetId = ? AND kind = 'device' AND name = ? AND until IS NULL",
    fleetId,
    index === undefined ? "" : String(index),
  );
  const scopes = database.all<LimitRow>(
    "SELECT * FROM shardLimits WHERE fleetId = ? AND kind = 'scope' AND until IS NULL ORDER BY id DESC LIMIT ?",
    fleetId,
    SCOPES,
  );
  return [...own, ...scopes].map((row) => ({
    ...limitOf(row),
    bites: validFrom !== undefined && limitConcerns(row.ends, validFrom, now),
  }));
}
