/** Gives the devices of a fleet with joint shards new keys, after an alert. */
import type { Confined } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import { rotateOnAlert } from "../shard-alert.js";

export interface RotateShardsRequest extends Confined {
  readonly fleet: number;
}

export type RotateShardsResult = {
  readonly fleet: number;
  /** The version in force. */
  readonly version: number;
  /** Its end, in seconds since 1970. */
  readonly validUntil: number;
  /** The newest version that has ended. It is not invalidated. */
  readonly endedVersion: number;
  readonly warnings: readonly string[];
};

/**
 * Posts a fleet's joint shards as a new version with the same settings and limits, and ends all earlier ones.
 * Devices take a new key at their next contact with the committee.
 * @throws SwarmkeepError `no-such-fleet`, `not-registrar`, `not-joint`, `owner-needed`, `shard-way-differs`
 * @example
 * ```ts
 * // This fleet has no joint shards yet.
 * await rotateShards(session, { fleet }).catch((error) => error.code); // => "not-joint"
 * ```
 */
export function rotateShards(session: RegistrarSession, request: RotateShardsRequest): Promise<RotateShardsResult> {
  return rotateOnAlert(session, request, async (newest) => newest);
}
