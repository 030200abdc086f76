/** Predicts from the first chunks of a version whether a registrar can generate a fleet's shards in time. */
import type { ShardSettings } from "./shard-folder.js";
import { ROTATE_AT } from "./shard-settings.js";

export interface SlowPace {
  readonly fleetId: number;
  readonly devices: number;
  readonly devicesPerSecond: number;
  readonly neededSeconds: number;
  /** From the moment when the next version is due until the end of the grace period. */
  readonly availableSeconds: number;
}

/** Returns undefined if a version of `devices` is ready before the previous one stops working. */
export function slowPace(
  { fleetId, validSeconds, graceSeconds }: ShardSettings,
  devices: number,
  devicesPerSecond: number,
): SlowPace | undefined {
  const neededSeconds = Math.floor(devices / devicesPerSecond);
  const availableSeconds = validSeconds - Math.floor(ROTATE_AT * validSeconds) + graceSeconds;
  if (neededSeconds <= availableSeconds) return undefined;
  return { fleetId, devices, devicesPerSecond, neededSeconds, availableSeconds };
}
