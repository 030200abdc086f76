/** The serial numbers and other values for devices that a registrar has sent: `<kind>/<fleet>.json` in its folder. */
import { readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { fileError, systemCode } from "../base/runtime/errors.js";
import { type PageKind, SERIALS } from "../ca/core/names/device-page.js";

/** Maximum table size in bytes: a million devices with serial numbers of maximum length. */
export const MAXIMUM_SERIAL_TABLE = 80 << 20;

/** By device index; in a change, an empty text removes a serial number. */
export type SerialNumbers = ReadonlyMap<number, string>;

/** Determines the values of later batches. */
export interface ValueSource {
  /** The template that generated the values, if any. */
  readonly pattern?: string | undefined;
  /** For serial numbers: the first device that gets that of the inventory. */
  readonly inventoryFrom?: number | undefined;
  /** For serial numbers: the devices whose number was removed, and so is not taken from the inventory again. */
  readonly removed?: readonly number[] | undefined;
  /** For DNS names: the patterns of the fleet's rule on host names. */
  readonly hostPatterns?: readonly string[] | undefined;
}

export interface StoredSerials extends ValueSource {
  /** Version of the newest pages, in seconds since 1970. */
  readonly issued: number;
  readonly serials: SerialNumbers;
  /** The highest page that was ever signed; undefined if that is unknown. */
  readonly lastPage?: number | undefined;
}

const pathOf = (folder: string, fleetId: number, kind: PageKind): string => join(folder, kind.name, `${fleetId}.json`);

const STORED = v.looseObject({
  issued: v.number(),
  serials: v.array(v.tuple([v.number(), v.string()])),
  pattern: v.optional(v.string()),
  inventoryFrom: v.optional(v.number()),
  removed: v.optional(v.array(v.number())),
  hostPatterns: v.optional(v.strings),
  lastPage: v.optional(v.number()),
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

/** Returns the fleets that have a file of a kind. */
export async function fleetsWithValues(folder: string, kind: PageKind): Promise<number[]> {
  const path = join(folder, kind.name);
  const names = await readdir(path).catch((error: unknown) =>
    systemCode(error) === "ENOENT" ? [] : Promise.reject(fileError(path, error)),
  );
  return names.filter((name) => /^[0-9]+\.json$/.test(name)).map((name) => Number.parseInt(name, 10));
}

const unsentPath = (folder: string, fleetId: number, kind: PageKind): string =>
  join(folder, kind.name, `${fleetId}.unsent.json`);

/** Returns the pages whose stored values the validators may lack, after a failure or a crash. */
export async function unsentPages(folder: string, fleetId: number, kind: PageKind): Promise<readonly number[]> {
  const path = unsentPath(folder, fleetId, kind);
  const file = await readIfPresent(path, MAXIMUM_SERIAL_TABLE);
  return file === undefined ? [] : v.readJson(v.array(v.number()), file, v.damagedFile(path));
}

export async function storeUnsentPages(
  folder: string,
  fleetId: number,
  kind: PageKind,
  pages: readonly number[],
): Promise<void> {
  const path = unsentPath(folder, fleetId, kind);
  if (pages.length === 0) return rm(path, { force: true });
  await makeFolder(dirname(path));
  await writeAtomically(path, JSON.stringify(pages));
}
