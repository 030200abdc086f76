/** Shows and changes the profile of a fleet's X.509 certificates. */
import { profileOf } from "../../fleet/profiles/choice.js";
import { changeProfile, describeProfile } from "../profiles/change.js";
import type { RegistrarSession } from "../session.js";
import type { ProfileRequest, ProfileResult, SetProfileRequest, SetProfileResult } from "./profile-types.js";

/**
 * Returns a fleet's profile as the members report it, and the parts that lack a grant at present.
 * @throws SwarmkeepError `unknown-fleet`, `no-such-fleet`, `not-registrar`, `too-few-validators`
 * @example
 * ```ts
 * (await showProfile(session, { fleet })).name; // => "peer"
 * ```
 */
export function showProfile(session: RegistrarSession, request: ProfileRequest): Promise<ProfileResult> {
  return session.connected((connection) => describeProfile(session, connection, request));
}

/**
 * Has the committee sign a fleet's profile, which each device gets with its next certificate. It signs a new record also
 * for the profile in force, which takes precedence over any record that somebody has held back.
 * @throws SwarmkeepError `bad-profile`, `bad-profile-cell`, `name-not-allowed`, `not-confirmed`,
 *   `too-few-parts`, `folder-outdated`, and the errors of `showProfile`
 * @example
 * ```ts
 * const { sample } = await setProfile(session, { fleet, profile: "client", dryRun: true });
 * sample?.extendedKeyUsages; // => ["clientAuth"]
 * ```
 */
export async function setProfile(session: RegistrarSession, request: SetProfileRequest): Promise<SetProfileResult> {
  // Refuses a wrong profile before any connection.
  profileOf(request.profile);
  return session.inSteps((steps) => changeProfile(steps, request));
}
