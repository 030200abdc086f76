/** Settings of a fleet's next version: those of the version in force, except where the registrar gives others. */
import { DEFAULT_ONE_TIME_KEYS } from "../../keys/one-time-keys.js";
import { SCHEME } from "../../keys/splitting.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { Run, ShardSettings } from "./shard-folder.js";

/** Settings of a fleet's first version. */
export const FIRST_SETTINGS: Omit<ShardSettings, "fleetId"> = {
  scheme: SCHEME.shamir,
  threshold: 3,
  shards: 5,
  replicas: 3,
  oneTimeKeys: DEFAULT_ONE_TIME_KEYS,
  oneTimeType: KEY_TYPE.ed25519,
  validSeconds: 86_400,
  graceSeconds: 3_600,
};

export type SettingsChanges = Pick<ShardSettings, "fleetId"> & Partial<ShardSettings>;

/** Returns the settings that a version passes on to the next one. */
export function settingsOfRun(run: Run): ShardSettings {
  const { fleetId, scheme, threshold, shards, replicas, oneTimeKeys, oneTimeType, validSeconds, graceSeconds } = run;
  const retainSeconds = run.nextRetainSeconds ?? run.retainSeconds;
  const times = { validSeconds, graceSeconds, ...(retainSeconds !== undefined && { retainSeconds }) };
  return { fleetId, scheme, threshold, shards, replicas, oneTimeKeys, oneTimeType, ...times };
}

/**
 * Returns the current version's settings with the registrar's changes applied.
 * @param inForce undefined before the first version
 */
export function nextSettings(inForce: ShardSettings | undefined, changes: SettingsChanges): ShardSettings {
  const before = inForce ?? FIRST_SETTINGS;
  const order = { ...before, ...changes };
  if (changes.threshold !== undefined) return order;
  if (order.scheme === SCHEME.segments) return { ...order, threshold: order.shards };
  // The scheme `segments` needs all shards, so its threshold equals the shard count. Reset it to the default when
  // switching to Shamir's scheme.
  return before.scheme === SCHEME.segments ? { ...order, threshold: FIRST_SETTINGS.threshold } : order;
}
