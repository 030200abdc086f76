/** Reports whether a device gets shards, by the rules that holders apply. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { scopesOverlap } from "../../../base/statements/scope.js";
import type { ShardStanding } from "../../../fleet/answers/answers.js";
import { isJoint } from "../../core/joint/settings.js";
import { SERVED, type ShardMapState } from "../../ledger/shard-map-state.js";

/**
 * Returns a device's status in the newest version that has started, or else in the first. Returns null if the fleet has
 * no version.
 * @param device if its `scope` is undefined, limits on scopes are ignored
 */
export function shardStanding(
  book: ShardMapState,
  device: { readonly fleet: number; readonly index: number; readonly scope: string | undefined },
  now: number,
): ShardStanding | null {
  const { fleet, index, scope } = device;
  const versions = book.versions(BigInt(fleet), 0n);
  const current = versions.findLast(({ map }) => map.validFrom <= now) ?? versions[0];
  if (current === undefined) return null;
  const status = book.statusAt(current, now);
  const covers = (limited: string): boolean => scope !== undefined && scopesOverlap(limited, scope);
  const { version, threshold, shards, validUntil } = current.map;
  return {
    version: Number(version),
    state: SERVED.has(status) && book.isLimited(current, BigInt(index), covers, now) ? "excluded" : status,
    threshold: Number(threshold),
    shards: Number(shards),
    validUntil: Number(validUntil),
    ...(isJoint(fromHex0x(current.holders)) && { joint: true, threshold: 0, shards: 0 }),
  };
}
