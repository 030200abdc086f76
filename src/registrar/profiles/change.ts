/** The steps of the operations `showProfile` and `setProfile`. */
import { refused } from "../../base/statements/errors.js";
import {
  type CertificateProfile,
  PROFILES,
  columnsOf,
  isSameProfile,
  nameOfProfile,
} from "../../ca/core/profiles/profile.js";
import type { SettingsState } from "../../fleet/fleet-settings.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { profileCautions } from "../../fleet/profiles/cautions.js";
import { notedProfile } from "../../fleet/profiles/noted-profile.js";
import { commandFor, disputeOf, labelOf } from "../../fleet/profiles/standing.js";
import { expectName } from "../batches.js";
import type { Connection } from "../connections.js";
import { mayHaveEnrolled } from "../enrolments.js";
import { untilBatchIsFinal } from "../final-batch.js";
import { numberOfFleet } from "../fleet-names.js";
import type {
  ProfileRequest,
  ProfileResult,
  SetProfileRequest,
  SetProfileResult,
} from "../operations/profile-types.js";
import { ownFleet } from "../own-fleet.js";
import { expectWhole, isWithin } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import { type FleetProfile, hasSentCells, readFleetProfile, sendCells, signProfile } from "./keeping.js";
import { expectUsable, livingDevices, reviewProfile } from "./review.js";
import { profileOf } from "../../fleet/profiles/choice.js";

async function open(session: RegistrarSession, connection: Connection, request: ProfileRequest) {
  const [{ ledger }, { folder, account }, fleetId] = [connection, session, await numberOf(session, request)];
  const found = await readFleetProfile(session, connection, await ownFleet(session, ledger, request, fleetId));
  const reviewer = { ledger, folder, account, fleetId };
  const review = (profile: CertificateProfile) => reviewProfile(reviewer, profile, livingDevices(reviewer));
  return { fleetId, found, review };
}

async function numberOf({ folder }: RegistrarSession, request: ProfileRequest): Promise<number> {
  const { fleet } = request;
  if (typeof fleet !== "string") return expectWhole(fleet, "fleet", undefined, 1);
  expectName(fleet);
  return numberOfFleet(folder, fleet, request);
}

function described(fleet: number, { settings: { profile }, issued, isInForce, missed }: SettingsState) {
  return { fleet, profile, name: nameOfProfile(profile) ?? null, issued: issued ?? null, isInForce, missed };
}

export async function describeProfile(
  session: RegistrarSession,
  connection: Connection,
  request: ProfileRequest,
): Promise<ProfileResult> {
  const { fleetId, found, review } = await open(session, connection, request);
  const { reported, profile, state } = found;
  const { problem, ...reviewed } = await review(reported.settings.profile);
  const dispute = disputeOf(fleetId, profile, reported);
  const warnings = {
    "in-force": [],
    lacking: [
      `too few validators have the profile ${labelOf(profile)}; sign it with \`${commandFor(fleetId, profile)}\``,
    ],
    disputed: [`${dispute.message}. ${dispute.advice}`],
  }[state];
  return {
    ...described(fleetId, reported),
    ...reviewed,
    warnings: [...warnings, ...(problem === undefined ? [] : [`${problem.message}. ${problem.advice}`])],
  };
}

/** Returns when the record that the folder last saw in force was issued, or 0. Needs no validator. */
export async function lastIssued(session: RegistrarSession, request: ProfileRequest): Promise<number> {
  return (await notedProfile(session.folder, await numberOf(session, request)))?.issued ?? 0;
}

/** @param begunAfter for a request that is continued: the result of `lastIssued` at its first attempt */
export async function changeProfile(
  session: RegistrarSession,
  request: SetProfileRequest,
  begunAfter = Infinity,
): Promise<SetProfileResult> {
  const fleetId = await numberOf(session, request);
  // The profile is often set right after `register`, which does not wait.
  const newest = (await openInventory(session.folder, isWithin(request, fleetId) ? [fleetId] : [])).batches.at(-1);
  if (newest !== undefined) await untilBatchIsFinal(session, newest.name);
  return session.inTurn((turn) => turn.connected((connection) => change(turn, connection, request, begunAfter)));
}

function expectNotOverruled({ fleet, own }: FleetProfile, profile: CertificateProfile, begunAfter: number): void {
  if (own === undefined || own.issued <= begunAfter || isSameProfile(own.profile, profile)) return;
  throw refused(
    "profile-disputed",
    `the profile of fleet ${fleet.fleetId} was set to ${labelOf(own.profile)} after this request began`,
    "Nothing was changed. To replace that profile, send the request with a new idempotency key.",
  );
}

async function change(
  turn: RegistrarSession,
  connection: Connection,
  request: SetProfileRequest,
  begunAfter: number,
): Promise<SetProfileResult> {
  const { fleetId, found, review } = await open(turn, connection, request);
  const [previous, isReal] = [found.reported.settings.profile, request.dryRun !== true];
  const profile = profileOf(request.profile, previous);
  expectNotOverruled(found, profile, begunAfter);
  const reviewed = expectUsable(await review(profile), isReal);
  const isChanged = !isSameProfile(previous, profile);
  const needsConfirmation = isChanged && (await mayHaveEnrolled(turn, connection, fleetId));
  const consequences = needsConfirmation ? consequencesOf(fleetId, previous, profile) : [];
  const warnings = [...consequences, ...profileCautions(profile)];
  const result = { ...reviewed, previous, isChanged, needsConfirmation, warnings };
  if (!isReal) {
    const unsigned = { settings: { profile }, issued: undefined, isInForce: false, missed: [] };
    return { ...described(fleetId, unsigned), ...result };
  }
  if (needsConfirmation && request.confirmed !== true) {
    throw refused(
      "not-confirmed",
      `devices of fleet ${fleetId} may have enrolled, so a change of its profile needs a confirmation: ${warnings.join("; ")}`,
      "Nothing was changed. Run the command again with --yes, or set `confirmed` in the request.",
    );
  }
  const hasColumns = [profile, previous].some((one) => columnsOf(one).length > 0);
  const unsent = hasColumns ? await sendCells(turn, connection, fleetId, { profile, previous }) : [];
  const signed = await signProfile(turn, connection, found, profile);
  // Removes the cells that only the previous profile has used.
  if (!(await hasSentCells(turn.folder, fleetId, profile))) await sendCells(turn, connection, fleetId, { profile });
  return { ...described(fleetId, signed), ...result, warnings: [...warnings, ...unsent] };
}

function consequencesOf(fleet: number, previous: CertificateProfile, profile: CertificateProfile): string[] {
  const file = nameOfProfile(previous) === undefined ? `, where FILE contains ${JSON.stringify(previous)}` : "";
  const upgrades = [
    "agents before Swarmkeep 0.7.0 cannot renew under this profile",
    "programs that verify with an earlier Swarmkeep library refuse the new certificates, so upgrade them too",
  ];
  return [
    ...(isSameProfile(profile, PROFILES.peer) ? [] : upgrades),
    "certificates that are issued already stay valid until they expire",
    `\`${commandFor(fleet, previous)} --yes\` undoes the change${file}`,
  ];
}
