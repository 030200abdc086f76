/**
 * Grants of own names (docs/protocol/certificates.md, section 2.4). Name spaces are encoded as scopes, so that already
 * deployed contracts can store them. The contracts cannot detect overlaps, so all validators apply the same rule: the
 * earlier grant wins.
 */
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { Refusal } from "../../../base/encoding/refusal.js";
import {
  covers as coversHosts,
  isNameSpace,
  isWildcard,
  rangeOf,
  rangeText,
  withoutWildcard,
} from "../../../base/encoding/x509/name-spaces.js";
import { shellWord } from "../../../base/statements/shell.js";
import { grantEndText } from "../../../base/statements/grant-term.js";
import {
  coversText,
  grantOptionOf,
  isOfUsages,
  profileSpaceOfScope,
  scopeOfProfileSpace,
} from "../profiles/profile-spaces.js";

/** A name is no longer certified this close to its grant's expiry, because the certificate would expire at once. */
export const LAST_SECONDS = 300;

/**
 * The prefix of scopes that encode a domain. A device with X.509 certificates cannot have such a scope: its scope
 * becomes part of a DNS name, and no DNS label begins with a hyphen.
 */
const DNS_SCOPE = "grp:-dns/";
const IP_SCOPE = /^grp:-ip\/([0-9a-f]{8}|[0-9a-f]{32})\/([0-9]{1,3})$/;
const COMMON_NAME_SCOPE = /^grp:-cn\/((?:[0-9a-f]{2})+)$/;
/**
 * Matches a common name pattern that can be granted, such as `CN=lamp-*`. A grant stores the pattern hex-encoded in a
 * scope, whose length limit leaves 27 characters before the `*`.
 */
const COMMON_NAME_SPACE = /^CN=([a-z0-9_:-]{0,27}\*)$/;

/** Returns a common name, or a prefix with `*`, as grants compare it. Some clouds ignore the case of letters. */
export const asCommonName = (name: string): string => `CN=${name.toLowerCase()}`;

/** Whether a name or a name space consists of DNS names or addresses, and so is no common name or part of a profile. */
export const isOfHosts = (name: string): boolean => !name.includes("=");

/** Returns a space as an item of a list or a sentence: in quotes, unless it is one plain word. */
export const shownSpace = (space: string): string => (/^[\w=:/.*@-]+$/.test(space) ? space : JSON.stringify(space));

export const shownSpaces = (spaces: readonly string[]): string => spaces.map(shownSpace).join(", ");

export const isCommonNameSpace = (space: string): boolean => COMMON_NAME_SPACE.test(space);

/** Whether a name space contains a name, or the whole of another name space. */
export function covers(space: string, inner: string): boolean {
  if (isOfHosts(space) !== isOfHosts(inner)) return false;
  return isOfHosts(space) ? coversHosts(space, inner) : coversText(space, inner);
}

/** Whether two registrars cannot have both spaces. */
const overlap = (one: string, other: string): boolean => !isOfUsages(one) && (covers(one, other) || covers(other, one));

/** The name constraints apply only to hosts, so other names need no permission of the root. */
export const isPermitted = (name: string, permitted: readonly string[]): boolean =>
  !isOfHosts(name) || permitted.some((space) => covers(space, name));

/** Converts `example.com` to `grp:-dns/com/example`, and `10.20.0.0/16` to `grp:-ip/0a140000/16`. */
export function scopeOfNameSpace(space: string): string {
  const ofProfile = scopeOfProfileSpace(space);
  if (ofProfile !== undefined) return ofProfile;
  const [, prefix] = COMMON_NAME_SPACE.exec(space) ?? [];
  if (prefix !== undefined) return `grp:-cn/${bytesToHex(utf8ToBytes(prefix))}`;
  const range = rangeOf(space);
  if (range !== undefined) return `grp:-ip/${bytesToHex(range.base)}/${range.bits}`;
  return `${DNS_SCOPE}${space.split(".").reverse().join("/")}`;
}

/** Returns the name space that a scope encodes; undefined for any other scope. */
export function nameSpaceOfScope(scope: string): string | undefined {
  const ofProfile = profileSpaceOfScope(scope);
  if (ofProfile !== undefined) return ofProfile;
  const [, prefix] = COMMON_NAME_SCOPE.exec(scope) ?? [];
  if (prefix !== undefined) return COMMON_NAME_SPACE.exec(`CN=${String.fromCharCode(...hexToBytes(prefix))}`)?.[0];
  const [, base, bits] = IP_SCOPE.exec(scope) ?? [];
  const space =
    base === undefined
      ? scope.slice(DNS_SCOPE.length).split("/").reverse().join(".")
      : rangeText({ base: hexToBytes(base), bits: Number(bits) });
  return isNameSpace(space) && scopeOfNameSpace(space) === scope ? space : undefined;
}

/** Whether a text is a name space of any kind, in the spelling of grants. */
export const isGrantable = (text: string): boolean => nameSpaceOfScope(scopeOfNameSpace(text)) === text;

/** One name space of a grant. */
export interface NameGrant {
  readonly grantId: number;
  /** The registrar's address, with EIP-55 checksum. */
  readonly registrar: string;
  readonly space: string;
  /** Seconds since 1970. */
  readonly expiry: number;
}

/** A grant as the ledger's event has it. */
interface GivenGrant {
  readonly grantId: bigint;
  readonly registrar: string;
  readonly scopes: readonly string[];
  readonly expiry: bigint;
}

/** The registrar of a cancelled grant. */
const NOBODY = `0x${"0".repeat(40)}`;

/** Returns the name spaces of the grants that are neither expired nor cancelled, the earliest grant first. */
export function nameGrantsOf(grants: Iterable<GivenGrant>, now: number): NameGrant[] {
  return [...grants]
    .filter(({ registrar, expiry }) => registrar !== NOBODY && expiry > now)
    .flatMap(({ grantId, registrar, scopes, expiry }) =>
      // Copy into a plain array: `flatMap` on an ethers list prepends a 0 to its result.
      [...scopes]
        .flatMap((scope) => nameSpaceOfScope(scope) ?? [])
        .map((space) => ({ grantId: Number(grantId), registrar, space, expiry: Number(expiry) })),
    )
    .sort((a, b) => a.grantId - b.grantId);
}

/** The data that decides which names a registrar may use. */
export interface NameRights {
  /** The registrar's address, with EIP-55 checksum. */
  readonly registrar: string;
  /** Name spaces in the root's newest certificate for the group keys. */
  readonly permitted: readonly string[];
  /** The valid name grants of all registrars (`nameGrantsOf`). */
  readonly grants: readonly NameGrant[];
}

/** `NameRights` plus the validators' hosts from the cross-certificate, which registrars must not use. */
export interface RightsBesideHosts extends NameRights {
  readonly hosts: readonly string[];
}

export function nameRefused(name: string, rule: string, advice: string): Refusal {
  const message = `${JSON.stringify(name.slice(0, 253))} is not certified: ${rule}`;
  return new Refusal("name-not-allowed", message, { field: "names", advice });
}

const listed = (spaces: readonly string[]): string =>
  spaces.length === 0 ? "none" : `${shownSpaces(spaces.slice(0, 8))}${spaces.length > 8 ? ", ..." : ""}`;

function expectPermitted(name: string, permitted: readonly string[]): void {
  if (isPermitted(name, permitted)) return;
  throw nameRefused(
    name,
    `it is outside the domains and ranges that the root CA permits (${listed(permitted)})`,
    "The founder can permit it with `swarmkeep mesh names permit`; then it needs a grant.",
  );
}

function takenBy(name: string, { grantId, registrar, space, expiry }: NameGrant): Refusal {
  return nameRefused(
    name,
    `grant ${grantId} gives ${shownSpace(space)} to another registrar, ${registrar}, until ${grantEndText(expiry)}`,
    "Use another name, or ask that registrar. The validators' operators can grant it again once that grant has ended, for example by `swarmkeep mesh cancel-grant`.",
  );
}

/**
 * Returns when a registrar's right to a name, wildcard or address expires, in seconds since 1970. A certificate must
 * expire by then, since another registrar's grant may then take effect.
 * @throws Refusal `name-not-allowed`
 */
export function grantedUntil(name: string, { registrar, permitted, grants }: NameRights): number {
  expectPermitted(name, permitted);
  let until: number | undefined;
  for (const grant of grants) {
    const isCovered = covers(grant.space, name);
    if (grant.registrar === registrar) {
      if (isCovered) until = Math.max(until ?? 0, grant.expiry);
    } else if ((isCovered && !isOfUsages(name)) || (isWildcard(name) && covers(withoutWildcard(name), grant.space))) {
      if (until === undefined) throw takenBy(name, grant);
      break;
    }
  }
  if (until !== undefined) return until;
  const own = grants.filter((grant) => grant.registrar === registrar).map(({ space }) => space);
  throw nameRefused(
    name,
    `it is outside the valid grants of the registrar ${registrar} (its granted names: ${listed(own)})`,
    howToGrant(name),
  );
}

function howToGrant(name: string): string {
  if (isOfHosts(name)) return "The validators' operators can grant it with `swarmkeep mesh grant --domain`.";
  const [option] = grantOptionOf(name) ?? [];
  return option === undefined
    ? "The validators' operators can grant its prefix with `swarmkeep mesh grant --common-name 'PREFIX*'`. `swarmkeep up` has the same option."
    : `The validators' operators can grant it with the option ${option} of \`swarmkeep mesh grant\`. \`swarmkeep up\` has the same option.`;
}

/** Checks that a new grant would give a registrar all names of a space. @throws Refusal `name-not-allowed` */
export function expectGrantable(space: string, { registrar, permitted, grants }: NameRights): void {
  expectPermitted(space, permitted);
  const other = grants.find((grant) => grant.registrar !== registrar && overlap(grant.space, space));
  if (other !== undefined) throw takenBy(space, other);
}

/** Explains why part of a grant's name space cannot be used at present; undefined if all of it can. */
export function obstacleOf(grant: NameGrant, { permitted, grants }: Omit<NameRights, "registrar">): string | undefined {
  if (!isPermitted(grant.space, permitted)) return "the root CA does not permit all of it";
  const earlier = grants.find(
    ({ grantId, registrar, space }) =>
      grantId < grant.grantId && registrar !== grant.registrar && overlap(space, grant.space),
  );
  return earlier && `grant ${earlier.grantId} has ${shownSpace(earlier.space)} first`;
}

/** Returns the domains and ranges in which a registrar's servers can have names now. */
export function serverNameSpaces({ registrar, permitted, grants }: NameRights): string[] {
  const isOwn = (space: string): boolean => grants.find((grant) => covers(grant.space, space))?.registrar === registrar;
  const spaces = new Set([...grants.map(({ space }) => space), ...permitted]);
  return [...spaces].filter((space) => isOfHosts(space) && isPermitted(space, permitted) && isOwn(space));
}

/** Returns the options of `mesh grant` for name spaces, quoted for a shell. */
export function grantOptions(spaces: readonly string[]): string[] {
  const given = spaces.map(
    (space) => grantOptionOf(space) ?? (isOfHosts(space) ? ["--domain", space] : ["--common-name", space.slice(3)]),
  );
  return ["--domain", "--common-name", "--subject", "--uri", "--usage"].flatMap((option) => {
    const values = given.flatMap(([own, value]) => (own === option ? shellWord(value) : []));
    return values.length === 0 ? [] : [option, ...values];
  });
}
