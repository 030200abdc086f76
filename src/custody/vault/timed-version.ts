/**
 * Swarmkeep 0.3.0 stored the creation time of one version in a key's settings. Later software uses `KeyFolder.time`.
 */

export interface TimedVersion {
  readonly timedVersion: number;
  readonly timedSince: number;
}

/** Returns the seconds since 1970 at which a version was added, if the settings have them. */
export function timeInSettings({ timedVersion, timedSince }: TimedVersion, version: number): number | undefined {
  return version === timedVersion ? timedSince : undefined;
}
