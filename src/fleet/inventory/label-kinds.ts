/** Finds out which kinds of labels devices have, and so what a bare number can mean. */
import type { BatchFolder } from "../batch-folder.js";
import { BLOCK_ROWS, INVENTORY_FILE, openInventoryFile } from "./inventory-file.js";

export type LabelKind = "serial" | "numeric serial" | "numeric name";

export const isDigits = (text: string): boolean => /^[0-9]+$/.test(text);

/** `knownBatches` opens a batch again when its inventory changes, which drops the entry. */
const cache = new WeakMap<BatchFolder, ReadonlySet<LabelKind>>();

export function addKinds(kinds: Set<LabelKind>, serial = "", name = ""): void {
  if (serial !== "") kinds.add("serial");
  if (isDigits(serial)) kinds.add("numeric serial");
  if (isDigits(name)) kinds.add("numeric name");
}

/** Reads a batch's inventory up to its first numeric serial number. @throws SwarmkeepError `inventory-damaged` */
export async function kindsOfBatch(batch: BatchFolder): Promise<ReadonlySet<LabelKind>> {
  const cached = cache.get(batch);
  if (cached !== undefined) return cached;
  const [kinds, { count }] = [new Set<LabelKind>(), batch.facts];
  const file = await openInventoryFile(batch.file(INVENTORY_FILE), count);
  if (file === undefined) return kinds;
  try {
    for (let block = 0; block * BLOCK_ROWS < count && !kinds.has("numeric serial"); block++)
      for (const [serial, , name] of await file.rows(block)) addKinds(kinds, serial, name);
  } finally {
    await file.close();
  }
  cache.set(batch, kinds);
  return kinds;
}
