/**
 * The deadline of a fleet's joint shards. Other versions are reported as they were posted. A joint one lasts up to a
 * year and may have no daemon, so its deadline follows a shortening or an invalidation.
 */
import { fromHex0x } from "../../base/encoding/hex.js";
import type { Deadline } from "../../base/statements/deadlines.js";
import type { Projection } from "../../ledger/projection.js";
import { isJoint } from "../core/joint/settings.js";
import { ShardMapState } from "./shard-map-state.js";

/** Returns the name and times of a joint version's deadline, which warns in its last tenth. */
export function jointEnding(fleetId: number, validFrom: number, ends: number) {
  const warnsFrom = ends - Math.max(0, Math.floor((ends - validFrom) / 10));
  return { name: `the newest version of the joint shards of fleet ${fleetId}`, ends, warnsFrom };
}

export const JOINT_DEADLINES = {
  State: ShardMapState,
  amend(deadline: Deadline, projection: Projection): Deadline {
    const { subject, id = 0 } = deadline;
    if (subject !== "shards") return deadline;
    const newest = projection.stateOf(ShardMapState).versions(BigInt(id), 0n).at(-1);
    if (newest === undefined || !isJoint(fromHex0x(newest.holders))) return deadline;
    const { map, invalidated, isLeft } = newest;
    // Keys no longer rotate in the grace period. The state lacks the time of an invalidation.
    const endedEarly = invalidated ? "was invalidated" : isLeft ? "was not copied to the new contracts" : undefined;
    const ends = Math.min(Number(map.validUntil), endedEarly === undefined ? Infinity : projection.time);
    return { ...deadline, ...jointEnding(id, Number(map.validFrom), ends), ...(endedEarly && { endedEarly }) };
  },
};
