/**
 * The batches of a registrar's folder, cached while their files are unchanged. A daemon opens the inventory for each
 * request, and a factory line makes thousands of small batches.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { fileError, systemCode } from "../../base/runtime/errors.js";
import { type BatchFolder, FACTS_FILE, openBatchFolder } from "../batch-folder.js";
import { BLOCK_ROWS, INVENTORY_FILE, openInventoryFile } from "./inventory-file.js";

export interface KnownBatch {
  readonly name: string;
  readonly folder: BatchFolder;
  readonly hasInventory: boolean;
  readonly columns: readonly string[];
  /** The hashes of all labels of a small batch, so that a search need not open its file. */
  readonly labelHashes: Uint32Array | undefined;
}

/** The batches of four grants. */
const CAPACITY = 65_536;
const cache = new BoundedMap<string, { readonly stamp: string; readonly batch: KnownBatch }>(CAPACITY);

/**
 * Returns the complete batches in a folder, by name.
 * @param names limits the result to these batches
 * @throws SwarmkeepError `batch-damaged`, `inventory-damaged`
 */
export async function knownBatches(path: string, names?: readonly string[]): Promise<KnownBatch[]> {
  const batches: KnownBatch[] = [];
  for (const name of names ?? ifPresent(path, () => readdirSync(path))?.sort() ?? []) {
    const own = join(path, name);
    const facts = name.startsWith(".") ? undefined : stampOf(join(own, FACTS_FILE));
    if (facts === undefined) continue;
    // Taken before the reading, so that a change in between causes another reading.
    const stamp = `${facts} ${stampOf(join(own, INVENTORY_FILE))}`;
    const cached = cache.get(own);
    const batch = cached?.stamp === stamp ? cached.batch : await read(own, name);
    if (batch !== cached?.batch) cache.set(own, { stamp, batch });
    batches.push(batch);
  }
  return batches;
}

async function read(path: string, name: string): Promise<KnownBatch> {
  const folder = await openBatchFolder(path);
  const file = await openInventoryFile(folder.file(INVENTORY_FILE), folder.facts.count);
  try {
    const labelHashes = folder.facts.count <= BLOCK_ROWS ? await file?.labelHashes() : undefined;
    return { name, folder, hasInventory: file !== undefined, columns: file?.columns ?? [], labelHashes };
  } finally {
    await file?.close();
  }
}

/** Identifies a version of a file that is only ever replaced as a whole. */
export function stampOf(path: string): string | undefined {
  const stats = ifPresent(path, () => statSync(path));
  return stats && `${stats.ino} ${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
}

function ifPresent<T>(path: string, look: () => T): T | undefined {
  try {
    return look();
  } catch (error) {
    if (systemCode(error) === "ENOENT" || systemCode(error) === "ENOTDIR") return undefined;
    throw fileError(path, error);
  }
}
