/** Limits the log of a process that writes to its file directly. */
import { copyFile, stat, truncate } from "node:fs/promises";

import { type Clock, pause, systemClock } from "../base/runtime/clock.js";

export const MAXIMUM_LOG_BYTES = 1 << 20;
const LOOK_MILLISECONDS = 60_000;

/**
 * Moves the content of a long log to `<path>.1`, now and then each minute until the signal is aborted. The process has the
 * file open for appending, so it is copied and emptied; a line that is written in between is lost.
 */
export async function rotateLog(path: string, signal: AbortSignal, clock: Clock = systemClock): Promise<void> {
  while (!signal.aborted) {
    try {
      if ((await stat(path)).size > MAXIMUM_LOG_BYTES) {
        await copyFile(path, `${path}.1`);
        await truncate(path);
      }
    } catch {
      // A log that was removed, or a full disk, must not stop the mesh.
    }
    await pause(LOOK_MILLISECONDS, signal, clock);
  }
}
