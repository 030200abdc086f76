/** Starts a validator of `up` again whenever it exits, until the mesh is stopped. */
import { type Clock, pause, systemClock } from "../base/runtime/clock.js";
import { backoff } from "../base/runtime/retry.js";
import type { DaemonProcess } from "./daemon-process.js";

const DELAYS = { firstMilliseconds: 2_000, longestMilliseconds: 60_000 } as const;
/** A process that has run for this many milliseconds is no longer considered to be in a crash loop. */
const STEADY = 60_000;

export interface Supervised {
  /** Undefined if its first start failed. */
  readonly process: DaemonProcess | undefined;
  /** Why its first start failed. */
  readonly failure?: unknown;
  /** Starts the process, replacing the process that ended. */
  readonly start: (ended: DaemonProcess | undefined) => Promise<DaemonProcess>;
}

/** Whether a process has failed on its passphrase: by its own error, which is the cause, or before it was started. */
function isLockedOut(error: unknown): error is Error {
  const errors = error instanceof Error ? [error, error.cause] : [];
  return errors.some((one) => (one as { readonly code?: unknown } | undefined)?.code === "wrong-passphrase");
}

/** Resolves when the signal is aborted and the last process has ended, or when the passphrase is refused. */
export async function supervise(
  { process: first, failure: firstFailure, start }: Supervised,
  say: (text: string) => void,
  signal: AbortSignal,
  clock: Clock = systemClock,
): Promise<void> {
  const giveUp = ({ message }: Error): void => say(`${message}; correct its folder, and start \`swarmkeep up\` again.`);
  if (first === undefined && isLockedOut(firstFailure)) return giveUp(firstFailure);
  let [current, failures, told] = [first, 0, ""];
  while (!signal.aborted) {
    const [ended, since] = [current, clock.now()];
    if (ended !== undefined) {
      const failure = await ended.ended;
      if (failure === undefined || signal.aborted) return;
      if (clock.now() - since >= STEADY) failures = 0;
      say(`${failure.message}; starting it again. ${failure.advice}`);
    }
    for (current = undefined; current === undefined;) {
      await pause(backoff(failures++, DELAYS), signal, clock);
      if (signal.aborted) return;
      try {
        current = await start(ended);
      } catch (error) {
        if (isLockedOut(error)) return giveUp(error);
        const message = error instanceof Error ? error.message : String(error);
        if (message !== told && !signal.aborted) say(`${message}; trying again until it starts.`);
        told = message;
      }
    }
    told = "";
    if (!signal.aborted) say(`${current.name} runs again.`);
  }
  await current?.stop();
}
