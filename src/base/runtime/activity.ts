/**
 * Reports of long work. Code at any depth names its work with `during`; the command line shows it on a terminal
 * (src/terminal/status-line.ts). Without an observer, as in a daemon or a library, nothing is kept or printed.
 */
import type { SwarmkeepError } from "../statements/errors.js";

export interface Activity {
  /** Such as "deploying the contracts". */
  readonly label: string;
  detail: string;
  /** Finished part, from 0 to 1; undefined if the amount of work is unknown. */
  share: number | undefined;
}

export interface ActivityObserver {
  /** Called when an activity begins, and with each of its reports. */
  changed(activity: Activity): void;
  ended(activity: Activity): void;
}

export type Report = (detail: string, share?: number) => void;

let observer: ActivityObserver | undefined;

/** Sets the only observer of this process; undefined removes it. */
export function observeActivities(next: ActivityObserver | undefined): void {
  observer = next;
}

type DelayObserver = (warning: SwarmkeepError) => void;

let onDelay: DelayObserver | undefined;

/** Sets the only receiver of warnings about work that is held up; undefined removes it. It needs no terminal. */
export function observeDelays(next: DelayObserver | undefined): void {
  onDelay = next;
}

export function delayObserver(): DelayObserver | undefined {
  return onDelay;
}

/** Runs `work` as an activity, which ends with it. */
export function during<T>(label: string, work: (report: Report) => Promise<T>): Promise<T> {
  return observer === undefined ? work(() => undefined) : observed(observer, label, work);
}

async function observed<T>(by: ActivityObserver, label: string, work: (report: Report) => Promise<T>): Promise<T> {
  const activity: Activity = { label, detail: "", share: undefined };
  let isRunning = true;
  by.changed(activity);
  try {
    return await work((detail, share) => {
      if (isRunning) by.changed(Object.assign(activity, { detail, share }));
    });
  } finally {
    isRunning = false;
    by.ended(activity);
  }
}
