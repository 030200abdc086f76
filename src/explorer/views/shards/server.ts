/**
 * Lists shard maps, shows a single one with its versions, holders and limits, and finds the holders of a shard by its
 * id.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../../../base/encoding/hex.js";
import { periodAt, periodTimes } from "../../../shards/core/joint/terms.js";
import type { Holder } from "../../../shards/core/shard-map.js";
import { holdersOf } from "../../../shards/keys/placement.js";
import type { Database } from "../../database.js";
import type { Found } from "../../found.js";
import type { EventLine, Page } from "../../lines.js";
import { readPage } from "../../lists.js";
import { DEVICE, FLEET, fromEvent, matching, wholeNumber } from "../../parameters.js";
import { type Query, notFound, numberIn } from "../../query.js";
import { type EventRow, sourceOf } from "../../records.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { eventLine } from "../events/line.js";
import { batchOfDevice } from "../fleets/table.js";
import { validatorWithPin } from "../validators/table.js";
import { limitOf, limitsOn, scheduleOf, scheduleOfDevice, versionLine } from "./schedule.js";
import {
  type LimitRow,
  type OfferRow,
  TABLES,
  type VersionRow,
  applyToShards,
  forgetShardsAbove,
  holdersOfRow,
  sourceOfChange,
  versionNow,
} from "./table.js";
import {
  type HolderLine,
  type LimitLine,
  type OfferLine,
  type Place,
  type Schedule,
  type ShardTotals,
  type ShardsOf,
  type VersionDetail,
  type VersionLine,
  type Whose,
  manifest,
} from "./view.js";

const HASH = /^(?:0x)?([0-9a-f]{64})$/i;
/** Maximum number of maps with the same root in a search. */
const SAME_ROOT = 5;

/** The route parameters that identify a shard map. Their examples come from the newest rotation. */
const WHOSE = {
  fleet: wholeNumber("number of the fleet", { example: fromEvent("MapRotated", "fleetId") }),
  subject: matching("0 for the map of the whole fleet, or the index of a device + 1", {
    wanted: "0 or a number",
    pattern: /^(0|[1-9]\d{0,19})$/,
    example: fromEvent("MapRotated", "subject"),
  }),
};
const VERSION = wholeNumber("version of the map", { example: fromEvent("MapRotated", "terms", "version") });
const SHARD = matching("id of the shard, with or without 0x", {
  wanted: "32 bytes in hexadecimal",
  pattern: HASH,
  example: fromEvent("MapRotated", "terms", "root"),
});

function whose(query: Query): Whose {
  return { fleetId: query.number("fleet"), subject: query.required("subject") };
}

/** Finds the owner of a holder's key on the ledger: a validator, or a device that its registrar offered. */
function holderLine(database: Database, fleetId: number, { tlsPin, endpoint }: Holder): HolderLine {
  const pin = toHex0x(tlsPin);
  const line = { tlsPin: pin, endpoint };
  const offer = database.get<{ device: number }>(
    "SELECT device FROM shardOffers WHERE fleetId = ? AND tlsPin = ? AND until IS NULL AND isOpen = 1 LIMIT 1",
    fleetId,
    pin,
  );
  if (offer !== undefined) return { ...line, who: { kind: "device", value: String(offer.device) } };
  const validator = validatorWithPin(database, pin);
  return validator === undefined ? line : { ...line, who: { kind: "validator", value: validator } };
}

function detailOf({ database, now }: ViewContext, row: VersionRow): VersionDetail {
  const keepers = holdersOfRow(row)?.map((holder) => holderLine(database, row.fleetId, holder));
  return { ...versionLine(database, row, now()), keepers, keepersSource: sourceOfChange(database, row.holdersId) };
}

function placeOf({ database, now }: ViewContext, id: Uint8Array, row: VersionRow): Place {
  const { fleetId, subject, version, replicas } = row;
  const { status, joint } = versionLine(database, row, now());
  const keepers = holdersOf(id, holdersOfRow(row) ?? [], replicas);
  return {
    id: row.id,
    fleetId,
    subject,
    version,
    status,
    ...(joint && { isJoint: true }),
    keepers: keepers.map((holder) => holderLine(database, fleetId, holder)),
  };
}

function shardsOfDevice({ database, now }: ViewContext, index: number): ShardsOf {
  const batch = batchOfDevice(database, index);
  if (batch === undefined) throw notFound(`device ${index}: no batch has this index`);
  const { fleetId } = batch;
  const schedule = scheduleOfDevice(database, fleetId, index, now());
  const limits = limitsOn(database, { fleetId, index, validFrom: schedule?.current?.validFrom, now: now() });
  return {
    fleetId,
    limits,
    ...(schedule === undefined ? {} : { schedule }),
    ...periodOf(schedule?.current, index, now()),
  };
}

function periodOf(line: VersionLine | undefined, device: number, now: number): Pick<ShardsOf, "period"> {
  if (line?.joint?.settings === undefined || line.rotationSeconds === 0) return {};
  const schedule = { ...line, periodSeconds: line.rotationSeconds };
  const number = periodAt(schedule, device, now);
  return { period: { number, ...periodTimes(schedule, device, number) } };
}

function shardsOfFleet({ database, now }: ViewContext, fleetId: number): ShardsOf {
  const schedule = scheduleOf(database, fleetId, "0", now());
  const limits = limitsOn(database, { fleetId, validFrom: schedule?.current?.validFrom, now: now() });
  return { fleetId, limits, ...(schedule === undefined ? {} : { schedule }) };
}

function searchHash({ database }: ViewContext, hash: string): readonly Found[] {
  const versions = database.all<VersionRow>(
    "SELECT * FROM shardVersions WHERE root = ? AND kind = 'rotated' LIMIT ?",
    `0x${hash}`,
    SAME_ROOT,
  );
  const maps = versions.map(({ fleetId, subject, version }) => ({
    kind: "Shard map",
    title: `Version ${version} of ${subject === "0" ? `fleet ${fleetId}` : `device ${BigInt(subject) - 1n}`}`,
    path: `/shards/${fleetId}/${subject}/${version}`,
  }));
  if (maps.length > 0) return maps;
  // Any hash could be a shard's id, since the ledger lists no shards and only determines the holders for a given id. So
  // offer that lookup unless the hash is a known transaction, block or pin.
  const isKnown =
    database.get("SELECT 1 FROM transactions WHERE hash = ?", `0x${hash}`) ??
    database.get("SELECT 1 FROM blocks WHERE hash = ?", `0x${hash}`) ??
    validatorWithPin(database, `0x${hash}`);
  const hasMaps = database.get("SELECT 1 FROM shardVersions WHERE isFirst = 1 LIMIT 1");
  if (isKnown !== undefined || hasMaps === undefined) return [];
  return [{ kind: "Shard", title: `0x${hash}`, path: `/shards/ids/0x${hash}` }];
}

export const view: ViewServer = {
  manifest,
  tables: TABLES,
  present: (addresses) => "shards" in addresses,
  apply: applyToShards,
  forgetAbove: forgetShardsAbove,
  routes: [
    {
      path: "/shards",
      about: "Shard maps of fleets and devices: the version in force, and the next one",
      list: { filters: ["account", "fleet"] },
      answer({ database, now }, query): Page<Schedule & { readonly id: number }> {
        return readPage<VersionRow, Schedule & { readonly id: number }>(database, query, {
          sql: "SELECT * FROM shardVersions INDEXED BY shardMaps WHERE isFirst = 1",
          key: "id",
          counts: "rows",
          isOfFleet: (row, _, fleetId) => row.fleetId === fleetId,
          isOfAccount: (row, _, account) =>
            database.get("SELECT 1 FROM fleets WHERE fleetId = ? AND registrar = ?", row.fleetId, account) !==
            undefined,
          item: ({ id, fleetId, subject }) => ({
            ...(scheduleOf(database, fleetId, subject, now()) as Schedule),
            id,
          }),
        });
      },
    },
    {
      path: "/shard-totals",
      about: "Numbers of shard maps and of their versions",
      answer({ database }): ShardTotals {
        const count = (sql: string): number => database.get<{ count: number }>(sql)?.count ?? 0;
        return {
          maps: count("SELECT count(*) AS count FROM shardVersions WHERE isFirst = 1"),
          versions: count("SELECT count(*) AS count FROM shardVersions WHERE kind = 'rotated'"),
        };
      },
    },
    {
      path: "/shards-of/device/:index",
      about: "The shard map in force for a device, when it rotates, and its limits",
      missing: "no batch has this index",
      parameters: { index: DEVICE },
      answer: (context, query) => shardsOfDevice(context, query.number("index")),
    },
    {
      path: "/shards-of/fleet/:fleet",
      about: "The shard map in force for a fleet, when it rotates, and its limits",
      parameters: { fleet: FLEET },
      answer: (context, query) => shardsOfFleet(context, query.number("fleet")),
    },
    {
      path: "/shards/ids/:id",
      about: "Holders of the shard with an id, under each version of each map",
      parameters: { id: SHARD },
      list: {},
      answer(context, query): Page<Place> {
        const [, id = ""] = HASH.exec(query.required("id")) ?? [];
        return readPage<VersionRow, Place>(context.database, query, {
          sql: "SELECT * FROM shardVersions WHERE kind = 'rotated'",
          key: "id",
          counts: "rows",
          item({ id: order, fleetId, subject, version }) {
            const row = versionNow(context.database, fleetId, subject, version) as VersionRow;
            return placeOf(context, hexToBytes(id), { ...row, id: order });
          },
        });
      },
    },
    {
      path: "/shards/:fleet/:subject",
      about: "A shard map: the version in force, and the next one",
      missing: "there is no such map",
      parameters: WHOSE,
      answer({ database, now }, query): Schedule {
        const { fleetId, subject } = whose(query);
        const schedule = scheduleOf(database, fleetId, subject, now());
        if (schedule === undefined) throw notFound(`shard map of fleet ${fleetId} for subject ${subject}`);
        return schedule;
      },
    },
    {
      path: "/shards/:fleet/:subject/:version",
      about: "A version of a shard map with its holders, or with its joint settings and signers",
      missing: "there is no such version",
      parameters: { ...WHOSE, version: VERSION },
      answer(context, query): VersionDetail {
        const { fleetId, subject } = whose(query);
        const version = query.number("version");
        const row = versionNow(context.database, fleetId, subject, version);
        if (row === undefined) throw notFound(`version ${version} of this shard map`);
        return detailOf(context, row);
      },
    },
    {
      path: "/shard-versions/:fleet/:subject",
      about: "Versions of a shard map",
      parameters: WHOSE,
      list: {},
      answer({ database, now }, query): Page<VersionLine> {
        const { fleetId, subject } = whose(query);
        return readPage<VersionRow, VersionLine>(database, query, {
          sql: "SELECT * FROM shardVersions WHERE fleetId = ? AND subject = ? AND until IS NULL",
          values: [fleetId, subject],
          key: "version",
          item: (row) => versionLine(database, row, now()),
        });
      },
    },
    {
      path: "/shard-changes/:fleet/:subject",
      about: "Changes of a shard map",
      parameters: WHOSE,
      list: {},
      answer({ database }, query): Page<EventLine> {
        const { fleetId, subject } = whose(query);
        return readPage<{ id: number }, EventLine>(database, query, {
          sql: "SELECT id FROM shardVersions WHERE fleetId = ? AND subject = ?",
          values: [fleetId, subject],
          key: "id",
          counts: "rows",
          item: ({ id }) =>
            eventLine(database, database.get<EventRow>("SELECT * FROM events WHERE id = ?", id) as EventRow),
        });
      },
    },
    {
      path: "/shard-limits/:fleet",
      about: "Scopes and devices of a fleet that are excluded from its shards",
      parameters: { fleet: FLEET },
      list: {},
      answer: ({ database }, query): Page<LimitLine> =>
        readPage<LimitRow, LimitLine>(database, query, {
          sql: "SELECT * FROM shardLimits WHERE fleetId = ? AND until IS NULL",
          values: [query.number("fleet")],
          key: "id",
          counts: "rows",
          item: (row) => ({ id: row.id, ...limitOf(row) }),
        }),
    },
    {
      path: "/shard-offers/:fleet",
      about: "Devices that offer to keep shards of a fleet",
      parameters: { fleet: FLEET },
      list: {},
      answer: ({ database }, query): Page<OfferLine> =>
        readPage<OfferRow, OfferLine>(database, query, {
          sql: "SELECT * FROM shardOffers WHERE fleetId = ? AND until IS NULL AND isOpen = 1",
          values: [query.number("fleet")],
          key: "id",
          counts: "rows",
          item: ({ id, device, endpoint, tlsPin, ...row }) => ({ id, device, endpoint, tlsPin, source: sourceOf(row) }),
        }),
    },
  ],
  search(context, text) {
    const hash = HASH.exec(text)?.[1];
    if (hash !== undefined) return searchHash(context, hash.toLowerCase());
    const fleetId = numberIn(text, "shards");
    const { database, now } = context;
    return fleetId === undefined || scheduleOf(database, fleetId, "0", now()) === undefined
      ? []
      : [{ kind: "Shards", title: `Shards of fleet ${fleetId}`, path: `/shards/${fleetId}/0` }];
  },
};
