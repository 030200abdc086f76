/** Settings of a fleet's next version: those of the version in force, except where the registrar gives others. */
import { DEFAULT_ONE_TIME_KEYS } from "../../keys/one-time-keys.js";
import { DEFAULT_RETAIN_SECONDS } from "../../keys/retention.js";
import { SCHEME } from "../../keys/splitting.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { Run, ShardSettings } from "./shard-folder.js";

/** Fraction of a version's lifetime after which the next version is due. */
export const ROTATE_AT = 0.8;
/** The contract's limit for a version's validity, and for its grace period. */
export const MAXIMUM_VALID_SECONDS = 366 * 86_400;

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

/** Whether a retention in a run is certainly not the default of 90 days, which nobody has chosen. */
export function isKnownRetention({ isRetentionChosen }: Run, seconds: number | undefined): boolean {
  return seconds !== undefined && (seconds !== DEFAULT_RETAIN_SECONDS || isRetentionChosen === true);
}

/** Returns the mark that a run needs for `isKnownRetention`, if its settings have 90 days. */
export function choiceOf({ retainSeconds }: Partial<ShardSettings>): Pick<Run, "isRetentionChosen"> {
  return retainSeconds === DEFAULT_RETAIN_SECONDS ? { isRetentionChosen: true } : {};
}

/** Returns the settings that a version passes on to the next one. */
export function settingsOfRun(run: Run): ShardSettings {
  const { fleetId, scheme, threshold, shards, replicas, oneTimeKeys, oneTimeType, validSeconds, graceSeconds } = run;
  const retainSeconds = run.nextRetainSeconds ?? run.retainSeconds;
  const times = { validSeconds, graceSeconds, ...(isKnownRetention(run, retainSeconds) && { retainSeconds }) };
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

/** @throws SwarmkeepError `bad-order` */
export function checkRanges(ranges: readonly [what: string, value: number, minimum: number, maximum: number][]): void {
  for (const [what, value, minimum, maximum] of ranges) {
    if (Number.isInteger(value) && value >= minimum && value <= maximum) continue;
    throw new SwarmkeepError(`a version has ${minimum} to ${maximum} ${what}, not ${value}`, {
      kind: "usage",
      code: "bad-order",
      advice: "Choose another number.",
      details: { value, minimum, maximum },
    });
  }
}
