/** The serial numbers and other values for devices that a registrar has sent: `<kind>/<fleet>.json` in its folder. */
import { dirname, join } from "node:path";

import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { type PageKind, SERIALS } from "../ca/core/names/device-page.js";

/** Maximum table size in bytes: a million devices with serial numbers of maximum length. */
export const MAXIMUM_SERIAL_TABLE = 80 << 20;

/** By device index; in a change, an empty text removes a serial number. */
export type SerialNumbers = ReadonlyMap<number, string>;

export interface StoredSerials {
  /** Version of the newest pages, in seconds since 1970. */
  readonly issued: number;
  readonly serials: SerialNumbers;
  /** The template that generated the values, if any. */
  readonly pattern?: string | undefined;
}

const pathOf = (folder: string, fleetId: number, kind: PageKind): string => join(folder, kind.name, `${fleetId}.json`);

const STORED = v.looseObject({
  issued: v.number(),
  serials: v.array(v.tuple([v.number(), v.string()])),
  pattern: v.optional(v.string()),
});

export async function storedSerials(folder: string, fleetId: number, kind = SERIALS): Promise<StoredSerials> {
  const file = await readIfPresent(pathOf(folder, fleetId, kind), 2 * MAXIMUM_SERIAL_TABLE);
  if (file === undefined) return { issued: 0, serials: new Map() };
  const stored = v.readJson(STORED, file, v.damagedFile(pathOf(folder, fleetId, kind)));
  return { ...stored, serials: new Map(stored.serials) };
}

export async function storeSerials(
  folder: string,
  fleetId: number,
  { serials, ...rest }: StoredSerials,
  kind = SERIALS,
): Promise<void> {
  const path = pathOf(folder, fleetId, kind);
  await makeFolder(dirname(path));
  await writeAtomically(path, JSON.stringify({ ...rest, serials: [...serials] }));
}
