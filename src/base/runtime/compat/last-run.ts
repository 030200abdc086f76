/** The first witnessed time of a data folder that has none. */
import { stat } from "node:fs/promises";

import type { Clock } from "../clock.js";
import type { DataFolder } from "../data-folder.js";

/**
 * Estimates when the daemon last ran. Versions before 0.4.0 stored no witnessed time, but kept updating
 * `finalised.json`.
 */
export async function lastRun(folder: Pick<DataFolder, "file">, clock: Clock): Promise<number> {
  const mark = await stat(folder.file("finalised.json")).catch(() => undefined);
  return Math.min(mark?.mtimeMs ?? Infinity, clock.now()) / 1000;
}
