/** Calls that copy shard maps and their limits to the next contracts. */
import { id } from "ethers";

import { INTERFACES } from "../contracts.js";
import type { Changes } from "./changes.js";
import { AT_ONCE, type Comparison, type LateCall, hasSameKeys, keepStale, mapInWords, partsOf } from "./comparison.js";

export async function mapCalls(look: Comparison, changes: Changes): Promise<readonly LateCall[]> {
  const calls: LateCall[] = [];
  const isClosed = changes.maps.size > 0 && look.isMoved && look.rules.copiesLateRecords && !(await hasSameKeys(look));
  if (!look.trustsRegistrars || isClosed) changes.maps.clear();
  for (const [fleetId, subjects] of changes.maps) {
    // A fleet registered too late is not copied, and after the move its id may belong to a different fleet.
    const isCopied = look.isMoved
      ? fleetId <= (await look.next.fleets.adoptedFleets())
      : (await look.next.fleets.fleetOf(fleetId)).grantId !== 0n;
    const isStale = (subject: bigint): Promise<boolean> => isMapStale(fleetId, subject, look);
    const stale = isCopied ? await keepStale(subjects, isStale) : [];
    if (stale.length === 0) changes.maps.delete(fleetId);
    for (const part of partsOf(stale, AT_ONCE.maps)) {
      const data = INTERFACES.shards.encodeFunctionData("adopt", [fleetId, part]);
      calls.push({ kind: "maps", count: part.length, to: look.addresses.shards, data, action: "copy shard maps" });
    }
  }
  return calls;
}

async function isMapStale(fleetId: bigint, subject: bigint, look: Comparison): Promise<boolean> {
  const { isMoved, lost } = look;
  const copiesLate = look.rules.copiesLateRecords;
  const [former, next] = [look.former.shards, look.next.shards];
  const newest = await (isMoved && copiesLate
    ? next.adoptedVersion(fleetId, subject)
    : former.latestVersion(fleetId, subject));
  for (const version of [newest - 1n, newest].filter((one) => one > 0n)) {
    const [there, here] = await Promise.all([
      former.mapOf(fleetId, subject, version),
      next.mapOf(fleetId, subject, version),
    ]);
    const isRestricted =
      (there.invalidated && !here.invalidated) ||
      there.terms.validUntil < here.terms.validUntil ||
      there.terms.graceSeconds < here.terms.graceSeconds;
    const isSameVersion = there.terms.root === here.terms.root;
    if (!isMoved) {
      if (isRestricted || !isSameVersion || there.holdersHash !== here.holdersHash) return true;
    } else if (isRestricted && isSameVersion) {
      if (copiesLate) return true;
      if (here.invalidated) continue;
      const change = there.invalidated ? "invalidation" : "shortening";
      lost.push(`the ${change} of ${mapInWords(fleetId, subject, version)} was not copied: its registrar repeats it`);
    }
  }
  return false;
}

/** Returns the calls that copy limits of scopes and devices before the move. */
export async function limitCalls(
  { former, next, addresses }: Comparison,
  { limits }: Changes,
): Promise<readonly LateCall[]> {
  const calls: LateCall[] = [];
  for (const [fleetId, targets] of limits) {
    // Keep the marks of a fleet that is not copied yet.
    if ((await next.fleets.fleetOf(fleetId)).grantId === 0n) continue;
    const stale = await keepStale(targets, async (target) => {
      const [there, here] = await Promise.all(
        [former, next].map(({ shards }) =>
          typeof target === "string" ? shards.scopeLimit(fleetId, id(target)) : shards.deviceLimit(fleetId, target),
        ),
      );
      return there !== here;
    });
    if (stale.length === 0) limits.delete(fleetId);
    for (const part of partsOf(stale, AT_ONCE.limits)) {
      const scopes = part.filter((target) => typeof target === "string").map((scope) => id(scope));
      const indexes = part.filter((target) => typeof target === "bigint");
      const data = INTERFACES.shards.encodeFunctionData("adoptLimits", [fleetId, scopes, indexes]);
      calls.push({ kind: "limits", count: part.length, to: addresses.shards, data, action: "copy limits of shards" });
    }
  }
  return calls;
}
