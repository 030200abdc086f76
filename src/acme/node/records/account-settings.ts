/**
 * The order of the requests that set an account's credential or contacts (docs/protocol/acme.md, section 5). A
 * validator can withhold such a request, and has chosen the time in it, so a later time alone does not let one request
 * replace another.
 */
import type { Quorum } from "../../../base/statements/quorum.js";
import { linkTo } from "../nonces.js";
import { type Change, type History, compareChanges } from "./account-history.js";

export const SETTINGS = ["grant", "contact"] as const;
export type Setting = (typeof SETTINGS)[number];

export function settingOf(change: Change): Setting | undefined {
  return SETTINGS.find((setting) => change[setting] !== undefined);
}

/** Returns the requests of one key for one setting, the one in force last. */
export function settingsAt({ changes }: History, position: number, setting: Setting): Change[] {
  return changes.filter((one) => one.position === position && one[setting] !== undefined);
}

/** Whether `change` was provably signed after `last`. If an older version accepted `last`, only times are compared. */
export function mayReplace(change: Change, last: Change | undefined): boolean {
  if (last === undefined) return true;
  return compareChanges(change, last) > 0 && (last.link === undefined || change.link === linkTo(last.request));
}

/**
 * Merges the members' lists of the requests that one account key has signed for one setting.
 * @param own undefined if this member has no record of the key
 * @param isFinal whether the key is known to have a successor, so that a further request may be a thief's
 */
export function mergeSettings(
  own: readonly Change[] | undefined,
  reports: readonly (readonly Change[])[],
  { f, t }: Pick<Quorum, "f" | "t">,
  isFinal: boolean,
): Change[] {
  const kept = [...(own ?? [])];
  // Whether `kept` is known to come from an honest member. Until then, the links between requests may be missing.
  let isConfirmed = own !== undefined;
  for (const change of reports.flat().sort(compareChanges)) {
    const isSame = (other: Change): boolean => compareChanges(change, other) === 0;
    if (kept.some(isSame)) continue;
    const holders = reports.filter((report) => report.some(isSame)).length;
    const follows = !isConfirmed || mayReplace(change, kept.toSorted(compareChanges).at(-1));
    // A request that t members lack cannot have been acknowledged by a quorum. Having few holders proves nothing, since
    // only one honest holder of an acknowledged request may have answered.
    const isRefuted = own === undefined && reports.length - holders >= t;
    const isTaken = isFinal ? holders >= t : holders > f || (follows && !isRefuted);
    isConfirmed ||= holders > f;
    if (isTaken) kept.push(change);
  }
  return kept;
}
