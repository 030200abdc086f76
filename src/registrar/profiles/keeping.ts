/** Keeps a fleet's profile and its devices' cells in force at the validators. The caller has the folder turn. */
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { restoredAt } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { PROFILE_CELLS, pageOf } from "../../ca/core/names/device-page.js";
import { type CertificateProfile, PROFILES, columnsOf, isSameProfile } from "../../ca/core/profiles/profile.js";
import { updateDeviceSettings } from "../../fleet/device-settings.js";
import { type SettingsState, readFleetSettings, signFleetSettings } from "../../fleet/fleet-settings.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { type NotedProfile, noteProfile } from "../../fleet/profiles/noted-profile.js";
import {
  type Standing,
  commandFor,
  disputeOf,
  firstRootOf,
  folderProfiles,
  labelOf,
  ownProfile,
  standingOf,
} from "../../fleet/profiles/standing.js";
import { storedSerials, unsentPages } from "../../fleet/serial-file.js";
import { cellsPattern } from "../../fleet/setting-kinds.js";
import type { CellsChoice } from "../../fleet/settings-plan.js";
import type { Fleet } from "../../ledger/projection.js";
import type { Connection } from "../connections.js";
import { ownFleet } from "../own-fleet.js";
import type { RegistrarSession } from "../session.js";
import { settingWarnings, settingsContext } from "../settings.js";

export interface FleetProfile extends Standing {
  readonly fleet: Fleet;
  readonly own: NotedProfile | undefined;
  readonly reported: SettingsState;
}

export interface KeptProfile {
  readonly profile: CertificateProfile;
  readonly warnings: readonly string[];
}

/** Compares the folder with the members, and changes nothing. @throws SwarmkeepError `too-few-validators` */
export async function readFleetProfile(
  { folder }: Pick<RegistrarSession, "folder">,
  { ledger, validators }: Connection,
  fleet: Fleet,
): Promise<FleetProfile> {
  const own = ownProfile(await folderProfiles(folder, Number(fleet.fleetId)), fleet);
  const reported = await readFleetSettings(ledger, await validators(), fleet);
  return { fleet, own, reported, ...standingOf(own, reported) };
}

/**
 * Returns undefined for a fleet of which no profile is known.
 * @param asks whether to ask the members even if the folder knows no profile, and was not restored
 */
export async function findProfile(
  session: RegistrarSession,
  connection: Connection,
  fleetId: number,
  asks = false,
): Promise<FleetProfile | undefined> {
  const { ledger } = connection;
  const read = async () => readFleetProfile(session, connection, await ownFleet(session, ledger, {}, fleetId));
  if (asks || (await folderProfiles(session.folder, fleetId)).length > 0) return read();
  if ((await restoredAt(session.folder)) === undefined) return undefined;
  // The validators apply a profile that this folder does not know, so their absence need not stop the operation.
  return read().catch((error: unknown) => (error instanceof SwarmkeepError ? undefined : Promise.reject(error)));
}

/**
 * Returns once t members have a fleet's profile and its cells. Runs before a device gets any means to enrol.
 * @throws SwarmkeepError `profile-disputed`, `too-few-parts`, `too-few-validators`
 */
export async function keepProfile(
  turn: RegistrarSession,
  connection: Connection,
  fleetId: number,
): Promise<KeptProfile> {
  const found = await findProfile(turn, connection, fleetId);
  if (found === undefined) return { profile: PROFILES.peer, warnings: [] };
  const { profile, state, own, reported } = found;
  if (state === "disputed") {
    const { message, advice } = disputeOf(fleetId, profile, reported);
    throw refused("profile-disputed", message, advice);
  }
  // Members that have lost the record may have lost the cells too.
  const mayBeLost = state === "lacking" && columnsOf(profile).length > 0;
  const isComplete = !mayBeLost && (await hasSentCells(turn.folder, fleetId, profile));
  const isUnknown = own === undefined || !isSameProfile(own.profile, profile);
  if (!isComplete && isUnknown && columnsOf(profile).length > 0) {
    throw refused(
      "profile-disputed",
      `fleet ${fleetId} has a profile with columns that this folder has not seen, so its inventory may lack later corrections`,
      `Bring the inventory up to date, and run \`${commandFor(fleetId, profile)}\`. \`swarmkeep fleet profile ${fleetId} --json\` has the profile.`,
    );
  }
  const warnings = isComplete ? [] : await sendCells(turn, connection, fleetId, { profile });
  if (state === "lacking") await signProfile(turn, connection, found, profile);
  else if (own === undefined ? reported.issued !== undefined : isOutdated(own, reported))
    await note(turn, found.fleet, reported);
  const label = labelOf(profile);
  if (state === "lacking" && own?.issued !== 0)
    warnings.push(`too few validators had the profile ${label} of fleet ${fleetId}, so it was signed again`);
  if (own !== undefined && !isSameProfile(own.profile, profile))
    warnings.push(`fleet ${fleetId} has the profile ${label}, which is newer than that in this folder`);
  return { profile, warnings };
}

const isOutdated = (own: NotedProfile, { issued = 0, settings }: SettingsState): boolean =>
  own.issued < issued || !isSameProfile(own.profile, settings.profile);

/** Whether the validators have got the cells of a profile for every batch of the folder. */
export async function hasSentCells(folder: string, fleetId: number, profile: CertificateProfile): Promise<boolean> {
  const { pattern, lastPage = -1 } = await storedSerials(folder, fleetId, PROFILE_CELLS);
  if (pattern !== cellsPattern(columnsOf(profile))) return false;
  if (pattern === undefined) return true;
  const newest = (await openInventory(folder, [fleetId])).batches.at(-1)?.facts.base;
  const isBehind = newest !== undefined && lastPage < pageOf(newest);
  return !isBehind && (await unsentPages(folder, fleetId, PROFILE_CELLS)).length === 0;
}

/** Sends the cells of all devices. @returns warnings */
export async function sendCells(
  turn: RegistrarSession,
  { ledger, validators }: Connection,
  fleetId: number,
  choice: CellsChoice,
): Promise<string[]> {
  const context = { ...settingsContext(ledger, turn.registrar), validators };
  return settingWarnings(await updateDeviceSettings(context, { fleetId, choices: { profileCells: choice } }));
}

/** Has a new record signed, and notes it. @returns what the members report afterwards */
export async function signProfile(
  turn: RegistrarSession,
  connection: Connection,
  { fleet, own, reported }: FleetProfile,
  profile: CertificateProfile,
): Promise<SettingsState> {
  const [{ ledger }, validators] = [connection, await connection.validators()];
  failpoint("profile.before-record");
  // Also later than a record that the members have lost, since one of them may bring it back.
  const after = Math.max(reported.issued ?? 0, own?.issued ?? 0);
  const signer = { ledger, validators, wallet: turn.registrar.wallet };
  await signFleetSettings(signer, fleet, { ...reported.settings, profile }, after);
  failpoint("profile.after-record");
  const signed = await readFleetSettings(ledger, validators, fleet);
  if (signed.isInForce && isSameProfile(signed.settings.profile, profile)) return note(turn, fleet, signed);
  throw new SwarmkeepError(`too few members report the profile that was just signed for fleet ${fleet.fleetId}`, {
    kind: "network",
    code: "too-few-validators",
    advice: "Make sure that nobody else is changing the profile, and run the command again.",
  });
}

async function note({ folder }: RegistrarSession, fleet: Fleet, state: SettingsState): Promise<SettingsState> {
  // Honest members store no record from further ahead, and such a note would take precedence over all later records.
  const issued = Math.min(state.issued ?? 0, seconds(systemClock) + 2 * CLOCK_SKEW_SECONDS);
  const { profile } = state.settings;
  await noteProfile(folder, Number(fleet.fleetId), { profile, issued, manifestRoot: firstRootOf(fleet) });
  return state;
}
