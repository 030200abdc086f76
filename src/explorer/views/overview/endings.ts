/** Computes when the root certificate, the grants and joint shards expire. */
import * as v from "../../../base/encoding/schema.js";
import {
  DEADLINES,
  type Deadline,
  deadlineOf,
  remedyOf,
  stateOf,
  stopsOf,
} from "../../../base/statements/deadlines.js";
import {
  type EndingGrant,
  type GrantedFleet,
  grantDeadlines,
  mostUrgent,
  REPORTED_SECONDS,
} from "../../../ca/core/ledger-deadlines.js";
import { jointEnding } from "../../../shards/ledger/joint-deadlines.js";
import type { Labels } from "../../labels.js";
import { storedJson } from "../../stored-json.js";
import type { ViewContext } from "../../view.js";
import { capital, fleetNamed, span } from "../../wording.js";
import type { Schedule } from "../shards/view.js";
import type { Finding } from "./view.js";

/**
 * Returns the deadlines of the root certificate and of grants that are near their expiry.
 * @param rootEnds the root certificate's expiry, in seconds since 1970
 * @param overlapUntil the end of the last replacement's overlap
 */
export function endingsOf(
  { database, views }: Pick<ViewContext, "database" | "views">,
  rootEnds: number | undefined,
  now: number,
  overlapUntil = 0,
): Deadline[] {
  const root = [
    ...(rootEnds === undefined ? [] : [deadlineOf("root", rootEnds)]),
    ...(now < overlapUntil ? [deadlineOf("root-overlap", overlapUntil)] : []),
  ];
  if (!views.has("fleets")) return root;
  // Only registrars with a grant near its end are read, since a mesh may have very many.
  const concerned =
    "registrar IN (SELECT registrar FROM grants WHERE expiry BETWEEN ? AND ? ORDER BY expiry DESC LIMIT 64)";
  const period = [now - REPORTED_SECONDS, now + DEADLINES.grant.warningSeconds];
  const grants = database
    .all<Omit<EndingGrant, "scopes"> & { scopes: string }>(
      `SELECT * FROM grants WHERE cancelledIn IS NULL AND ${concerned}`,
      ...period,
    )
    .map((row) => ({ ...row, scopes: storedJson(v.strings, row.scopes) }));
  const fleets = database.all<GrantedFleet>(
    `SELECT fleetId, grantId, registrar FROM fleets WHERE ${concerned}`,
    ...period,
  );
  return mostUrgent([...root, ...grantDeadlines(grants, fleets)], now);
}

/** Returns the ends of the fleets' joint shards, which may have no daemon that renews them. */
export function jointEndings(schedules: readonly Schedule[], now: number, labels: Labels): Deadline[] {
  return schedules.flatMap(({ fleetId: id, latest: { joint, status, validFrom, validUntil: ends } }) => {
    if (joint === undefined || status === "invalidated" || now >= ends + REPORTED_SECONDS) return [];
    const { name: unlabelled, warnsFrom } = jointEnding(id, validFrom, ends);
    const name = unlabelled.replace(`fleet ${id}`, () => fleetNamed(id, labels));
    return deadlineOf("shards", ends, { id, name, warnsFrom, commands: [`shards generate --joint --fleet ${id}`] });
  });
}

function placeOf({ subject, id }: Deadline): Pick<Finding, "title" | "path"> {
  if (subject === "shards") return { title: `Shards of fleet ${id}`, path: `/shards/${id}/0` };
  return id === undefined
    ? { title: "Root CA", path: "/certificates" }
    : { title: `Grant ${id}`, path: `/grants/${id}` };
}

export function endingFindings(endings: readonly Deadline[], now: number): Finding[] {
  return endings.flatMap((one): Finding | [] => {
    const { id, name, ends } = one;
    const state = stateOf(one, now);
    if (state === "valid") return [];
    const time = state === "due" ? `expires in ${span(ends - now)}; then` : `expired ${span(now - ends)} ago:`;
    return {
      level: state === "ended" && id === undefined ? "bad" : "warning",
      ...placeOf(one),
      detail: `${capital(name)} ${time} ${stopsOf(one)}.`,
      remedy: remedyOf(one),
    };
  });
}
