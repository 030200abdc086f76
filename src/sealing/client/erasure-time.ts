/**
 * The time by which a device erases the keys of sealed data (docs/protocol/times.md). The agent's clock
 * follows the validators', so it is no second opinion when theirs has jumped ahead. Daemons measure their running time
 * instead (`witnessed-time.ts`), which a device that only runs commands cannot do.
 */
import { malformed } from "../../base/encoding/refusal.js";
import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const DAY = 86_400;
/** The longest step that is believed at once, and the time for which a longer one has to last. */
const WEEK = 7 * DAY;

export interface Sightings {
  /** The latest time that is believed, in seconds since 1970; 0 if there is none yet. */
  readonly believed: number;
  /** The time that was first seen after a longer step, until it is believed. */
  readonly doubted?: number;
  /** The latest time that was seen since `doubted`, if there is one. */
  readonly seen?: number;
}

const SIGHTINGS = v.object({ believed: v.count, ...v.each(["doubted", "seen"], v.exactOptional(v.count)) });

const latestOf = ({ believed, doubted, seen }: Sightings): number => seen ?? doubted ?? believed;

/** Returns what a device believes after it has read the agent's clock and the machine's. */
export function nextSightings({ believed, doubted, seen }: Sightings, agent: number, machine: number): Sightings {
  // A machine's clock that has fallen back, as at each boot without a battery, would otherwise keep all keys for ever.
  const time = believed > 0 && machine >= believed - DAY ? Math.min(agent, machine) : agent;
  if (time <= believed + WEEK) return { believed: time };
  if (doubted === undefined || time < doubted) return { believed, doubted: time };
  if (time < doubted + WEEK) return { believed, doubted, seen: time };
  return time <= (seen ?? doubted) + WEEK ? { believed: time } : { believed: doubted, doubted: time };
}

/**
 * Returns the function that gives the believed time, and stores it at `path`. Its calls must not overlap.
 * Its argument says that the device has no keys yet, so that it can believe any time.
 */
export function erasureTime(path: string, agent: Clock, machine: Clock): (isFirst: boolean) => Promise<number> {
  return async (isFirst) => {
    const stored = await readSightings(path);
    const now = seconds(agent);
    const sightings: Sightings = isFirst
      ? { believed: now }
      : nextSightings(stored ?? { believed: 0 }, now, seconds(machine));
    // At most one write a day, to spare flash memory. A failed write only delays an erasure.
    const isStored =
      stored && stored.doubted === sightings.doubted && Math.abs(latestOf(stored) - latestOf(sightings)) < DAY;
    if (!isStored) await writeAtomically(path, `${JSON.stringify(sightings)}\n`).catch(() => undefined);
    return sightings.believed;
  };
}

/** A damaged file counts as missing, which delays erasures by a week. */
async function readSightings(path: string): Promise<Sightings | undefined> {
  try {
    const content = await readIfPresent(path, 256);
    return content && v.readJson(SIGHTINGS, content, (problem) => malformed(path, problem));
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}
