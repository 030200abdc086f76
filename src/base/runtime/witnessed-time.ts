/**
 * Protects data from being deleted early because of a wrong system clock (docs/protocol/times.md). Deletion by age uses the
 * "witnessed time", which advances with the process's monotonic clock. It adopts a jump in the system clock, or the
 * downtime between two runs, only after that difference has persisted.
 */
import { stat } from "node:fs/promises";

import * as v from "../encoding/schema.js";
import { readIfPresent, writeAtomically } from "./atomic-file.js";
import { type Clock, pause, steadySeconds } from "./clock.js";
import type { DataFolder } from "./data-folder.js";
import type { Logger } from "./log.js";

/** Returns the given time, or the witnessed time if that is earlier. Both are seconds since 1970. */
export type Witnessed = (time: number) => number;

/** Options for any component that deletes data by age. */
export interface ErasingOptions {
  /** Daemons always set this. Without it, the given clock is trusted. */
  readonly witnessed?: Witnessed | undefined;
}

/** Returns the time to use for deletion by age when the clock shows `time`. */
export function erasureTime({ witnessed }: ErasingOptions, time: number): number {
  return witnessed?.(time) ?? time;
}

/** Returns the start time for a retention period. A clock that was set back must not shorten the period. */
export function delayStart({ witnessed }: ErasingOptions, time: number): number {
  const seen = (witnessed?.(Infinity) ?? 0) - TOLERANCE_SECONDS;
  return seen > time + TOLERANCE_SECONDS ? seen : time;
}

/**
 * A clock jump is adopted once the daemon has run for the length of the jump or for this long, whichever is shorter.
 */
const CONFIRMATION_SECONDS = 7 * 86_400;
/** The tolerated clock difference, so that a restart or an ordinary clock correction does not delay deletion. */
const TOLERANCE_SECONDS = 600;
const SAVE_MILLISECONDS = 300_000;

const FINITE = v.custom<number>(Number.isFinite, "a number");

const WITNESS = v.object({
  time: FINITE,
  /** The smallest offset between the system clock and `time` during the last `lasted` seconds of running. */
  step: FINITE,
  lasted: FINITE,
});
type Witness = v.InferOutput<typeof WITNESS>;

function advanced(before: Witness, elapsed: number, shown: number): Witness {
  const time = before.time + elapsed;
  const distance = shown - time;
  if (distance * before.step <= 0) return { time, step: distance, lasted: 0 };
  const step = Math.abs(distance) < Math.abs(before.step) ? distance : before.step;
  const lasted = before.lasted + elapsed;
  if (lasted < Math.min(Math.abs(step), CONFIRMATION_SECONDS)) return { time, step, lasted };
  return { time: time + step, step: distance - step, lasted: 0 };
}

interface WitnessHost {
  readonly folder: Pick<DataFolder, "file">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly atEnd: (step: () => Promise<void>) => void;
}

/** Loads a data folder's witnessed time, and saves it periodically until the daemon stops. */
export async function openWitnessedTime({ folder, clock, log, atEnd }: WitnessHost): Promise<Witnessed> {
  const path = folder.file("witnessed-time.json");
  let witness = (await readWitness(path)) ?? { time: await lastRun(folder, clock), step: 0, lasted: 0 };
  let counted = steadySeconds(clock);
  const look = (): Witness => {
    const before = counted;
    counted = steadySeconds(clock);
    return (witness = advanced(witness, counted - before, clock.now() / 1000));
  };
  const save = (): Promise<void> =>
    writeAtomically(path, `${JSON.stringify(look())}\n`).catch((error: unknown) =>
      log.warn({ error }, "witnessed-time.json was not saved; a restart will delay deleting old data"),
    );
  await save();
  const stop = new AbortController();
  const saving = (async () => {
    while (!stop.signal.aborted) await pause(SAVE_MILLISECONDS, stop.signal).then(save);
  })();
  atEnd(() => {
    stop.abort();
    return saving;
  });
  return (time) => Math.min(time, Math.floor(look().time) + TOLERANCE_SECONDS);
}

/** Reads the stored time. A damaged file is treated as 1970, which can only delay deletion. */
async function readWitness(path: string): Promise<Witness | undefined> {
  const unknown = { time: 0, step: 0, lasted: 0 };
  try {
    const content = await readIfPresent(path, 4_096);
    if (content === undefined) return undefined;
    return v.tryJson(WITNESS, content) ?? unknown;
  } catch {
    return unknown;
  }
}

/**
 * Estimates when the daemon last ran in a folder without a witnessed time. Versions before 0.4.0 stored none, but kept
 * updating `finalised.json`.
 */
async function lastRun(folder: Pick<DataFolder, "file">, clock: Clock): Promise<number> {
  const mark = await stat(folder.file("finalised.json")).catch(() => undefined);
  return Math.min(mark?.mtimeMs ?? Infinity, clock.now()) / 1000;
}
