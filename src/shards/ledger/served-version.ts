/** Selects the version of a map from which devices get keys. */
import { type MapStatus, SERVED } from "./shard-map-state.js";

interface Standing {
  readonly status: MapStatus;
  readonly isJoint: boolean;
  readonly validFrom: number | bigint;
  readonly validUntil: number | bigint;
}

/**
 * A registrar's version in its grace period stands in for an invalidated successor. There is no such fallback from or
 * to a joint version, since it would undo an alert or a change of the owner.
 * @param versions the oldest first
 */
export function servedVersion<T>(versions: readonly T[], now: number, standingOf: (one: T) => Standing): T | undefined {
  let isNewest = true;
  for (const version of versions.toReversed()) {
    const { status, isJoint, validFrom, validUntil } = standingOf(version);
    if (validFrom > now) continue;
    // A version that was shortened to before its start has no period.
    if (isJoint) return isNewest && SERVED.has(status) && validUntil > validFrom ? version : undefined;
    if (SERVED.has(status)) return version;
    isNewest = false;
  }
  return undefined;
}
