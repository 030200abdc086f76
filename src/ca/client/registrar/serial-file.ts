/** The serial numbers that a registrar has sent to the validators: `serials/<fleet>.json` in its folder. */
import { dirname, join } from "node:path";

import { makeFolder, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";

/** Bytes of a table: a million devices with the longest serial numbers. */
export const MAXIMUM_SERIAL_TABLE = 80 << 20;

/** By device index; in a change, an empty text removes a serial number. */
export type SerialNumbers = ReadonlyMap<number, string>;

export interface StoredSerials {
  /** Version of the newest pages, in seconds since 1970. */
  readonly issued: number;
  readonly serials: SerialNumbers;
}

const pathOf = (folder: string, fleetId: number): string => join(folder, "serials", `${fleetId}.json`);

export async function storedSerials(folder: string, fleetId: number): Promise<StoredSerials> {
  const file = await readIfPresent(pathOf(folder, fleetId), 2 * MAXIMUM_SERIAL_TABLE);
  if (file === undefined) return { issued: 0, serials: new Map() };
  const stored = JSON.parse(new TextDecoder().decode(file)) as { issued: number; serials: [number, string][] };
  return { issued: stored.issued, serials: new Map(stored.serials) };
}

export async function storeSerials(folder: string, fleetId: number, { issued, serials }: StoredSerials): Promise<void> {
  const path = pathOf(folder, fleetId);
  await makeFolder(dirname(path));
  await writeAtomically(path, JSON.stringify({ issued, serials: [...serials] }));
}
