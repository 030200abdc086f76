/** Checks the list of a request against its fleet's profile, before any device is registered or updated. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import {
  type CertificateProfile,
  PROFILES,
  columnsOf,
  isSameProfile,
  readProfile,
} from "../../ca/core/profiles/profile.js";
import { withLabelColumns } from "../../fleet/inventory/label-headings.js";
import type { DeviceCells } from "../../fleet/device-columns.js";
import { isSameHeading } from "../../fleet/inventory/headings.js";
import { mergedHeadings } from "../../fleet/inventory/labels.js";
import type { ReturningList } from "../../fleet/inventory/returning-list.js";
import { withCleanConstants } from "../../fleet/profiles/choice.js";
import { cellsOf } from "../../fleet/profiles/device-cells.js";
import type { ProfileReview } from "../../fleet/profiles/review-types.js";
import { commandFor, labelOf } from "../../fleet/profiles/standing.js";
import { nextBase } from "../../fleet/registrar.js";
import type { Connection } from "../connections.js";
import { findProfile } from "../profiles/keeping.js";
import { type Candidate, expectUsable, reviewProfile } from "../profiles/review.js";
import type { RegistrarSession } from "../session.js";
import { type NamedFleet, devicesOfRows } from "./named-fleet.js";
import type { OnboardPlan } from "./plan.js";
import { lifetimeOf, scopeOf } from "./terms.js";

/** Stands in for the scope of a registrar that has no grant yet. */
const SAMPLE_SCOPE = "grp:sample";

/** @throws SwarmkeepError `other-profile`, `bad-profile-cell`, `name-not-allowed` */
export async function checkProfile(
  turn: RegistrarSession,
  connection: Connection,
  plan: OnboardPlan,
  fleet: NamedFleet,
): Promise<void> {
  const profile = await profileFor(turn, connection, plan, fleet);
  if (isSameProfile(profile, PROFILES.peer)) return;
  const devices = (await listedDevices(turn, connection, plan, fleet, profile)).filter(({ isChanged }) => isChanged);
  if (devices.length === 0) return;
  const reviewer = { ledger: connection.ledger, folder: turn.folder, account: turn.account, fleetId: fleet.fleetId };
  expectUsable(await reviewProfile(reviewer, profile, devices), true);
}

/** @throws SwarmkeepError `other-profile`, `bad-profile-cell` */
export async function previewProfile(
  session: RegistrarSession,
  connection: Connection,
  plan: OnboardPlan,
  fleet: NamedFleet,
): Promise<ProfileReview> {
  const [{ folder, account }, profile] = [session, await profileFor(session, connection, plan, fleet)];
  const devices = await listedDevices(session, connection, plan, fleet, profile);
  const reviewer = { ledger: connection.ledger, folder, account, fleetId: fleet.fleetId };
  return expectUsable(await reviewProfile(reviewer, profile, devices), false);
}

/** A list is often added again by a script, whose profile must not undo a later change. */
async function profileFor(
  session: RegistrarSession,
  connection: Connection,
  { profile: wanted, request: { name } }: OnboardPlan,
  { first, fleetId }: NamedFleet,
): Promise<CertificateProfile> {
  if (first === undefined) return wanted ?? PROFILES.peer;
  const found =
    fleetId === undefined ? undefined : await findProfile(session, connection, fleetId, wanted !== undefined);
  const present = found?.profile ?? (first.profile === undefined ? PROFILES.peer : readProfile(first.profile));
  if (wanted === undefined || isSameProfile(wanted, withCleanConstants(present))) return present;
  const finish =
    fleetId === undefined ? "Complete the interrupted call without --profile. Then" : "Leave out --profile, or";
  throw new SwarmkeepError(`the fleet ${name} has another profile than the given one: ${labelOf(present)}`, {
    kind: "usage",
    code: "other-profile",
    advice: `${finish} change the profile with \`${commandFor(name, wanted)}\`.`,
  });
}

/** Returns the listed devices as they will be. `isChanged` marks the new ones, and those that get other cells. */
async function listedDevices(
  { account }: RegistrarSession,
  { ledger }: Connection,
  { request, rows }: OnboardPlan,
  fleet: NamedFleet,
  profile: CertificateProfile,
): Promise<(Candidate & { readonly isChanged: boolean })[]> {
  const [known, { first }, columns] = [await devicesOfRows(fleet, rows), fleet, columnsOf(profile)];
  const terms = {
    scope: await scopeOf(ledger, account, request, first).catch((error: unknown) =>
      request.dryRun === true && error instanceof SwarmkeepError && error.code === "no-grant"
        ? (request.scope ?? SAMPLE_SCOPE)
        : Promise.reject(error),
    ),
    lifetimeSeconds: await lifetimeOf(ledger, request, first),
    deviceClass: request.deviceClass ?? first?.deviceClass ?? 0,
  };
  const textOf = (device: DeviceCells): string =>
    JSON.stringify([...cellsOf(columns, withLabelColumns(device, columns, columns))]);
  let next = await nextBase(ledger);
  return Array.from({ length: rows.length }, (_, position) => {
    const row = rows.row(position);
    const stored = known[position];
    const isKept = stored !== undefined && request.update !== true;
    const device = isKept ? stored : withCells(stored ?? { ...BLANK, index: next++ }, rows, row.cells);
    const isChanged = stored === undefined || textOf(stored) !== textOf(device);
    return { ...device, ...terms, place: rows.placeOf(row), isChanged };
  });
}

const BLANK = { serial: undefined, mac: undefined, name: undefined, columns: {}, labelHeadings: [] };

/** @param row null where it leaves a cell as it is */
function withCells(
  device: DeviceCells,
  { headings, labelHeadings }: ReturningList,
  row: readonly (string | null)[],
): DeviceCells {
  const [serial, mac, name, ...cells] = row;
  const given = headings.flatMap((heading, i) => (typeof cells[i] === "string" ? [[heading, cells[i]] as const] : []));
  const kept = Object.entries(device.columns).filter(([one]) => !given.some(([other]) => isSameHeading(one, other)));
  return {
    index: device.index,
    serial: device.serial ?? serial ?? undefined,
    mac: mac ?? device.mac,
    name: name ?? device.name,
    columns: Object.fromEntries([...kept, ...given]),
    labelHeadings: device.labelHeadings && mergedHeadings(device.labelHeadings, labelHeadings),
  };
}
