/**
 * Grants of own names (docs/protocol.md, section 6.4). A scope of a grant encodes a name space, so deployed contracts store
 * it. They cannot compare grants, so every validator applies the same rule to them: the earlier grant has the name.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { Refusal } from "../../../base/encoding/refusal.js";
import {
  covers,
  isNameSpace,
  isWildcard,
  overlap,
  rangeOf,
  rangeText,
  withoutWildcard,
} from "../../../base/encoding/x509/name-spaces.js";
import { when } from "../../../base/statements/time.js";

/** No DNS label begins with a hyphen, so no scope of devices with X.509 certificates does. */
const DNS_SCOPE = "grp:-dns/";
const IP_SCOPE = /^grp:-ip\/([0-9a-f]{8}|[0-9a-f]{32})\/([0-9]{1,3})$/;

/** Converts `example.com` to `grp:-dns/com/example`, and `10.20.0.0/16` to `grp:-ip/0a140000/16`. */
export function scopeOfNameSpace(space: string): string {
  const range = rangeOf(space);
  if (range !== undefined) return `grp:-ip/${bytesToHex(range.base)}/${range.bits}`;
  return `${DNS_SCOPE}${space.split(".").reverse().join("/")}`;
}

/** Returns the name space that a scope encodes; undefined for any other scope. */
export function nameSpaceOfScope(scope: string): string | undefined {
  const [, base, bits] = IP_SCOPE.exec(scope) ?? [];
  const space =
    base === undefined
      ? scope.slice(DNS_SCOPE.length).split("/").reverse().join(".")
      : rangeText({ base: hexToBytes(base), bits: Number(bits) });
  return isNameSpace(space) && scopeOfNameSpace(space) === scope ? space : undefined;
}

/** One name space of a grant. */
export interface NameGrant {
  readonly grantId: number;
  /** Checksummed. */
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
      // A copy: `flatMap` of a list from ethers begins its result with a 0.
      [...scopes]
        .flatMap((scope) => nameSpaceOfScope(scope) ?? [])
        .map((space) => ({ grantId: Number(grantId), registrar, space, expiry: Number(expiry) })),
    )
    .sort((a, b) => a.grantId - b.grantId);
}

/** Inputs of the decision about a registrar's names. */
export interface NameRights {
  /** Checksummed. */
  readonly registrar: string;
  /** Name spaces in the root's newest certificate for the group keys. */
  readonly permitted: readonly string[];
  /** Of all registrars (`nameGrantsOf`). */
  readonly grants: readonly NameGrant[];
}

/** The same at a member, with the hosts of validators in the root's certificate. */
export interface RightsBesideHosts extends NameRights {
  readonly hosts: readonly string[];
}

export function nameRefused(name: string, rule: string, advice: string): Refusal {
  const message = `${JSON.stringify(name.slice(0, 253))} is not certified: ${rule}`;
  return new Refusal("name-not-allowed", message, { field: "names", advice });
}

const listed = (spaces: readonly string[]): string =>
  spaces.length === 0 ? "none" : `${spaces.slice(0, 8).join(", ")}${spaces.length > 8 ? ", ..." : ""}`;

function expectPermitted(name: string, permitted: readonly string[]): void {
  if (permitted.some((space) => covers(space, name))) return;
  throw nameRefused(
    name,
    `it is outside the domains and ranges that the root CA permits (${listed(permitted)})`,
    "The founder can permit it with `swarmkeep mesh names permit`; then it needs a grant.",
  );
}

function takenBy(name: string, { grantId, registrar, space, expiry }: NameGrant): Refusal {
  return nameRefused(
    name,
    `grant ${grantId} gives ${space} to another registrar, ${registrar}, until ${when(expiry)}`,
    "Use another name, or ask that registrar. The validators' operators can grant it again after that time, or after `swarmkeep mesh cancel-grant`.",
  );
}

/**
 * Returns the time until which a registrar has a name, a wildcard or an address, in seconds since 1970. A certificate has
 * to end by then, since a later grant of another registrar takes effect at that time.
 * @throws Refusal `name-not-allowed`
 */
export function grantedUntil(name: string, { registrar, permitted, grants }: NameRights): number {
  expectPermitted(name, permitted);
  let until: number | undefined;
  for (const grant of grants) {
    const isCovered = covers(grant.space, name);
    if (grant.registrar === registrar) {
      if (isCovered) until = Math.max(until ?? 0, grant.expiry);
    } else if (isCovered || (isWildcard(name) && covers(withoutWildcard(name), grant.space))) {
      if (until === undefined) throw takenBy(name, grant);
      break;
    }
  }
  if (until !== undefined) return until;
  const own = grants.filter((grant) => grant.registrar === registrar).map(({ space }) => space);
  throw nameRefused(
    name,
    `it is outside the valid grants of the registrar ${registrar} (${listed(own)})`,
    "The validators' operators can grant it with `swarmkeep mesh grant --domain`.",
  );
}

/** Checks that a new grant would give a registrar all names of a space. @throws Refusal `name-not-allowed` */
export function expectGrantable(space: string, { registrar, permitted, grants }: NameRights): void {
  expectPermitted(space, permitted);
  const other = grants.find((grant) => grant.registrar !== registrar && overlap(grant.space, space));
  if (other !== undefined) throw takenBy(space, other);
}

/** Returns why a grant gives less than its name space now; undefined if it gives all. */
export function obstacleOf(grant: NameGrant, { permitted, grants }: Omit<NameRights, "registrar">): string | undefined {
  if (!permitted.some((space) => covers(space, grant.space))) return "the root CA does not permit all of it";
  const earlier = grants.find(
    ({ grantId, registrar, space }) =>
      grantId < grant.grantId && registrar !== grant.registrar && overlap(space, grant.space),
  );
  return earlier && `grant ${earlier.grantId} has ${earlier.space} first`;
}
