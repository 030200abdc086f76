/** Finds the few name spaces that a registrar has to be granted for the names and usages of a profile. */
import { covers, grantOptions, nameSpaceOfScope, scopeOfNameSpace } from "../../ca/core/names/name-grants.js";
import { applyProfile } from "../../ca/core/profiles/device-profile.js";
import { type CertificateProfile, columnsOf } from "../../ca/core/profiles/profile.js";
import { isOfUsages } from "../../ca/core/profiles/profile-spaces.js";

/** More values of one attribute are requested by their common prefix, since a grant has few scopes. */
const SINGLE_VALUES = 4;
/** A prefix that would also take other registrars' names: under three characters, or a URI's scheme. */
const OF_EVERYBODY = /^(?:URI=[^:]*(?::\/{0,2}[^:/]{0,2})?|\w+=.{0,2})$/u;

/** Returns the options of `mesh grant` for names that `applyProfile` has reported as ungranted. */
export function optionsToGrant(profile: CertificateProfile, names: Iterable<string>): string[] {
  // With `*` for each cell, a column's entry becomes the space of its prefix, which also covers later devices.
  const cells = new Map(columnsOf(profile).map((column) => [column, "*"]));
  const { ungranted } = applyProfile({ profile, cells, rights: () => ({ registrar: "", grants: [] }) }, 0);
  const prefixes = ungranted.filter((space) => /[^=]\*$/.test(space));
  const spaces = new Set([...names].map((name) => prefixes.find((prefix) => covers(prefix, name)) ?? name));
  const kinds = Map.groupBy([...spaces], (space) => space.slice(0, space.indexOf("=")));
  const few = [...kinds.values()].flatMap((all) => {
    if (all.length <= SINGLE_VALUES || all.some(isOfUsages)) return all;
    const prefix = all.reduce(commonPrefix);
    return OF_EVERYBODY.test(prefix) ? all.slice(0, SINGLE_VALUES) : `${prefix}*`;
  });
  return grantOptions([...new Set(few.map(withinScope))]);
}

function commonPrefix(one: string, other: string): string {
  const [first, second] = [[...one.replace(/\*$/, "")], [...other]];
  const end = first.findIndex((character, i) => character !== second[i]);
  return first.slice(0, end === -1 ? undefined : end).join("");
}

/** Shortens a space to the longest prefix that a scope can have. */
function withinScope(space: string): string {
  if (isOfUsages(space) || space.endsWith("=*") || nameSpaceOfScope(scopeOfNameSpace(space)) === space) return space;
  return withinScope(`${[...space.replace(/\*$/, "")].slice(0, -1).join("")}*`);
}

/** Returns the command with which a validator's operator proposes the grant. */
export const grantCommand = (registrar: string, options: readonly string[]): string =>
  `swarmkeep mesh grant --registrar ${registrar} ${options.join(" ")} --out grant.json`;
