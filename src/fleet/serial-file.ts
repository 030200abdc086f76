/**
 * The serial numbers and other values for devices that a registrar has sent, in a folder for each kind:
 *
 * ```
 * <fleet>.json          the fleet's table
 * <fleet>+<page>.json   the values of a later batch, until the table is written again; `page` is the batch's last
 * <fleet>.unsent.json   the pages that the validators may lack
 * ```
 *
 * A process keeps a table in memory while its file is unchanged, so that a small batch costs little in a large fleet.
 */
import { readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { BoundedMap } from "../base/collections/bounded-map.js";
import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { fileError, systemCode } from "../base/runtime/errors.js";
import { type PageKind, SERIALS, pageOf } from "../ca/core/names/device-page.js";
import { stampOf } from "./inventory/known-batches.js";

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
  /** Shared within the process. It gains the values of later batches, and never changes otherwise. */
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

/** Number of files of later batches from which the table is written again. */
export const MAXIMUM_ADDITIONS = 256;
const CACHED_TABLES = 32;

type Table = Omit<StoredSerials, "serials"> & { readonly serials: Map<number, string> };

const cache = new BoundedMap<string, { readonly stamp: string; table: Table }>(CACHED_TABLES);

async function readTable(path: string): Promise<Table | undefined> {
  const file = await readIfPresent(path, 2 * MAXIMUM_SERIAL_TABLE);
  const stored = file && v.readJson(STORED, file, v.damagedFile(path));
  return stored && { ...stored, serials: new Map(stored.serials) };
}

function filesOf(folder: string, kind: PageKind): Promise<string[]> {
  const path = join(folder, kind.name);
  return readdir(path).catch((error: unknown) =>
    systemCode(error) === "ENOENT" ? [] : Promise.reject(fileError(path, error)),
  );
}

/** Returns the files of a fleet's later batches, in the order of their pages. */
async function additionsOf(folder: string, fleetId: number, kind: PageKind): Promise<{ page: number; path: string }[]> {
  const additions = (await filesOf(folder, kind)).flatMap((name) => {
    const [, fleet, page] = /^([0-9]+)\+([0-9]+)\.json$/.exec(name) ?? [];
    return Number(fleet) === fleetId ? { page: Number(page), path: join(folder, kind.name, name) } : [];
  });
  return additions.sort((a, b) => a.page - b.page);
}

/** Needs no lock. */
export async function storedSerials(folder: string, fleetId: number, kind = SERIALS): Promise<StoredSerials> {
  const path = pathOf(folder, fleetId, kind);
  // Listed first: an addition disappears only after the table has got its values.
  const additions = await additionsOf(folder, fleetId, kind);
  const stamp = stampOf(path);
  let entry = cache.get(path);
  if (entry === undefined || entry.stamp !== stamp) {
    const table = await readTable(path);
    if (table === undefined || stamp === undefined) return table ?? { issued: 0, serials: new Map() };
    entry = { stamp, table };
  }
  cache.set(path, entry);
  for (const { page, path: added } of additions) {
    if (page <= (entry.table.lastPage ?? Infinity)) continue;
    const addition = await readTable(added);
    if (addition === undefined) return storedSerials(folder, fleetId, kind);
    const { issued, serials, lastPage = page } = entry.table;
    // A program of an earlier version does not read additions, and may have given these devices values since.
    for (const [index, value] of addition.serials) if (!serials.has(index)) serials.set(index, value);
    entry.table = { ...entry.table, issued: Math.max(issued, addition.issued), lastPage: Math.max(lastPage, page) };
  }
  return entry.table;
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
  for (const { path: added } of await additionsOf(folder, fleetId, kind)) await rm(added, { force: true });
}

/** Whether a stored table already has these sources of values. */
export const hasSource = (stored: ValueSource, source: ValueSource): boolean =>
  Object.entries(source).every(([field, value]) => String(value) === String(stored[field as keyof ValueSource]));

export interface ValueChange {
  readonly issued: number;
  /** New values by device index; an empty text removes a value. */
  readonly changed: SerialNumbers;
  readonly source: ValueSource;
  readonly lastPage: number;
}

/** Applies a change to the table that `storedSerials` has returned. The caller holds the folder's lock. */
export async function storeChange(
  folder: string,
  fleetId: number,
  kind: PageKind,
  stored: StoredSerials,
  { changed, source, issued, lastPage }: ValueChange,
): Promise<void> {
  const known = stored.lastPage ?? Infinity;
  const isAddition =
    lastPage > known &&
    hasSource(stored, source) &&
    [...changed].every(([index, value]) => pageOf(index) > known && value !== "") &&
    (await additionsOf(folder, fleetId, kind)).length < MAXIMUM_ADDITIONS;
  if (isAddition) {
    const path = join(folder, kind.name, `${fleetId}+${lastPage}.json`);
    return writeAtomically(path, JSON.stringify({ issued, serials: [...changed] }));
  }
  const serials = new Map([...new Map([...stored.serials, ...changed])].filter(([, value]) => value !== ""));
  await storeSerials(folder, fleetId, { ...stored, ...source, issued, lastPage, serials }, kind);
}

/** Returns the fleets that have a table of a kind. */
export async function fleetsWithValues(folder: string, kind: PageKind): Promise<number[]> {
  const names = await filesOf(folder, kind);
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
