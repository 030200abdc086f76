/** Scopes of the fleets that `up`, `device new` and scripts found by themselves. */
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { groupBelow } from "../fleet/default-scope.js";
import { grantedScopes, grantsAndFleets, noGrant } from "../fleet/grants.js";
import { overlapsOfNewFleet } from "../fleet/shared-scopes.js";

/** Returns the first scope for devices that a registrar was granted. @throws SwarmkeepError `no-grant` */
export async function firstGranted(ledger: MeshLedger, account: string): Promise<string> {
  const granted = (await grantedScopes(ledger, account)).find((one) => nameSpaceOfScope(one) === undefined);
  if (granted === undefined) throw noGrant(account);
  return granted;
}

/** Returns the group `name` below a granted scope, or that scope itself if it is an area or has no room below. */
export const ownScope = (granted: string, name: string): string => groupBelow(granted, name) ?? granted;

/**
 * Whether a scope overlaps only fleets of this registrar that have a whole granted group above it. Such a fleet leaves
 * no separate group, and its verifiers admit the whole grant, so these commands found their fleet below it.
 */
export async function isBelowWholeGrant(ledger: MeshLedger, account: string, scope: string): Promise<boolean> {
  const [{ fleets }, granted] = [await grantsAndFleets(ledger), await grantedScopes(ledger, account)];
  const overlaps = await overlapsOfNewFleet(ledger, account, [scope]);
  const isWhole = (theirs: string): boolean => granted.includes(theirs) && scope.startsWith(`${theirs}/`);
  return (
    overlaps.length > 0 &&
    overlaps.every(({ fleetId, theirs }) => isWhole(theirs) && fleets.get(fleetId)?.registrar === account)
  );
}

/** Returns the words of `swarmkeep fleet` that found a fleet with a batch. */
export const foundingWords = (batch: string, allowOverlap: boolean): string[] => [
  "register",
  batch,
  ...(allowOverlap ? ["--allow-overlap"] : []),
];
