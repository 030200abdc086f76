/**
 * Applies a fleet's profile to one device (docs/protocol/profiles.md, section 5). Like a host name, a part without a
 * valid cell or grant is left out, so that the device still renews, and never gets more than its profile says.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { quotedText } from "../../../base/statements/text.js";
import { LAST_SECONDS, type NameRights, grantedUntil, nameRefused } from "../names/name-grants.js";
import {
  type CertificateProfile,
  type ConstantText,
  type DeviceProfile,
  PROFILES,
  type ProfileText,
  badProfile,
  encodeProfile,
  profileHash,
} from "./profile.js";
import type { ProfileCells } from "./profile-cells.js";
import { attributeName, uriName, usageName } from "./profile-spaces.js";
import { attributeProblem, isPlace } from "./subject-attributes.js";
import { uriProblem } from "./uri-names.js";
import { isTlsUsage } from "./usages.js";

/** What decides a device's profile, in a fleet that is not `peer`. */
export interface ProfileInputs {
  readonly profile: CertificateProfile;
  readonly cells: ProfileCells;
  /** Returns the registrar's grants. Called only if the profile has a part that needs one. */
  readonly rights: () => Pick<NameRights, "registrar" | "grants">;
}

export interface AppliedProfile {
  readonly profile: DeviceProfile;
  /** When the first of the needed grants expires, in seconds since 1970; Infinity if none is needed. */
  readonly until: number;
  /** Why parts were left out: `bad-profile` for a cell, and `name-not-allowed` for a grant. */
  readonly omissions: readonly SwarmkeepError[];
  /** The names and usages that lack a grant, as grants compare them. */
  readonly ungranted: readonly string[];
}

/** Returns the profile of a certificate that begins at `notBefore`. It may lack every extended key usage. */
export function applyProfile({ profile, cells, rights }: ProfileInputs, notBefore: number): AppliedProfile {
  const omissions: SwarmkeepError[] = [];
  const ungranted: string[] = [];
  let until = Infinity;
  let known: NameRights | undefined;

  function isGranted(name: string): boolean {
    try {
      // The name constraints list none of these names, so they need no permission of the root.
      const end = grantedUntil(name, (known ??= { ...rights(), permitted: [] }));
      if (end <= notBefore + LAST_SECONDS)
        throw nameRefused(name, "its grant ends within minutes", "The validators' operators can grant it again.");
      until = Math.min(until, end);
      return true;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      omissions.push(error);
      ungranted.push(name);
      return false;
    }
  }

  /** Returns the text, or nothing if the device's cell is missing or not valid. */
  function filled(text: ProfileText, field: string, problemOf: (value: string) => string | undefined): ConstantText[] {
    if ("value" in text) return [{ value: text.value }];
    const [cell, column] = [cells.get(text.column), quotedText(text.column)];
    const value = (text.prefix ?? "") + (cell ?? "");
    const problem = problemOf(value);
    if (cell === undefined)
      omissions.push(badProfile(field, `needs a cell in the column ${column}, which is empty or missing`));
    else if (problem === undefined) return [{ value }];
    else omissions.push(badProfile(field, `is ${quotedText(value)} by the column ${column}, which ${problem}`));
    return [];
  }

  const isUsable = (usage: string): boolean => isTlsUsage(usage) || isGranted(usageName(usage));
  const own: DeviceProfile = {
    keyUsages: profile.keyUsages.filter(isUsable),
    extendedKeyUsages: profile.extendedKeyUsages.filter(isUsable),
    subject: distinct(
      profile.subject.flatMap(({ attribute, ...text }, i) =>
        filled(text, `subject[${i}]`, (value) => attributeProblem(attribute, value))
          .filter(({ value }) => isPlace(attribute) || isGranted(attributeName(attribute, value)))
          .map(({ value }) => ({ attribute, value })),
      ),
    ),
    uris: distinct(
      profile.uris
        .flatMap((text, i) => filled(text, `uris[${i}]`, uriProblem))
        .filter(({ value }) => isGranted(uriName(value))),
    ),
  };
  return { profile: own, until, omissions, ungranted };
}

/** Two columns can have the same cell. */
const distinct = <T>(items: readonly T[]): T[] => [...new Map(items.map((one) => [JSON.stringify(one), one])).values()];

/** The profile of a certificate, and the time by which the certificate has to end. */
export type RequiredProfile = Pick<AppliedProfile, "profile" | "until">;

/**
 * Returns the profile that signers require for a certificate that begins at `notBefore`.
 * @param inputs undefined in a fleet of the profile `peer`
 * @throws Refusal `name-not-allowed` if the registrar has no grant for any extended key usage of the profile
 */
export function requiredProfile(inputs: ProfileInputs | undefined, notBefore: number): RequiredProfile {
  if (inputs === undefined) return { profile: PROFILES.peer, until: Infinity };
  const applied = applyProfile(inputs, notBefore);
  if (applied.profile.extendedKeyUsages.length === 0) throw applied.omissions[0] as SwarmkeepError;
  return applied;
}

/**
 * Checks the profile and the expiry that an agent requests. The agent builds the certificate too, so it has to learn
 * both before a serial is used.
 * @param takesProfile whether the agent knows profiles
 * @throws SwarmkeepError `profile-differs`, with the correct values in its details; `agent-outdated`
 */
export function expectProfile(
  asked: { readonly profileHash?: Uint8Array | undefined; readonly expires: number },
  { profile, until }: RequiredProfile,
  takesProfile: boolean,
): void {
  const [none, wanted] = [new Uint8Array(), profileHash(profile)];
  if (equalBytes(asked.profileHash ?? none, wanted ?? none) && asked.expires <= until) return;
  if (!takesProfile && asked.profileHash === undefined) {
    throw refused(
      "agent-outdated",
      "the device's fleet has a certificate profile, which this version of the agent does not know",
      "Install the current agent, or on 32-bit ARM swarmkeep-lite. Otherwise have the registrar undo the change with `swarmkeep fleet profile FLEET peer`.",
    );
  }
  throw refused(
    "profile-differs",
    "the request does not have the profile of the device's fleet, or outlasts a grant that the profile needs",
    "Repeat the request with the profile and the expiry time in the details of this error.",
    { profile: encodeProfile(profile), ...(until !== Infinity && { grantEnds: until }) },
  );
}

/** Checks that a fleet's devices may act as TLS servers, as ACME's certificates do. @throws SwarmkeepError `not-a-server` */
export function expectServerProfile({ extendedKeyUsages }: CertificateProfile, fleetId: number): void {
  if (extendedKeyUsages.includes("serverAuth")) return;
  throw refused(
    "not-a-server",
    `the profile of fleet ${fleetId} lacks the usage serverAuth, so its devices get no certificates for servers`,
    "Use a device of a fleet with the profile server or peer, or change the profile with `swarmkeep fleet profile FLEET PROFILE`.",
  );
}
