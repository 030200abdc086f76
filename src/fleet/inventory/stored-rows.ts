/** Reads and changes the rows of a batch's inventory, in the order of its devices. */
import { writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import type { BatchFolder } from "../batch-folder.js";
import {
  BLOCK_ROWS,
  INVENTORY_FILE,
  type InventoryFile,
  type InventoryRow,
  InventoryWriter,
  openInventoryFile,
} from "./inventory-file.js";
import { LABELS, type LabelHeadings, mergedHeadings } from "./labels.js";
import { MAXIMUM_COLUMNS, MAXIMUM_ROW_LENGTH } from "./list-source.js";
import type { ReturningList } from "./returning-list.js";

export interface StoredRow {
  readonly index: number;
  /** Empty if the batch has no inventory. */
  readonly cells: InventoryRow;
  /** Of the cells after the labels. The same array for all rows of a batch. */
  readonly headings: readonly string[];
  readonly labelHeadings: LabelHeadings | undefined;
}

/** A cell in which a list differs from the inventory. */
export type CellChange = {
  /** The device's index. */
  readonly index: number;
  /** As the inventory has it; empty if it has none. */
  readonly serialNumber: string;
  /** `serial number`, `MAC address`, `name`, or the heading of another column. */
  readonly column: string;
  /** The inventory's value. */
  readonly from: string;
  /** The list's value. */
  readonly to: string;
};

/**
 * Passes each device of a batch to `visit`.
 * @param onDamage gets the error instead of the caller; the unreadable rows then count as empty
 * @throws SwarmkeepError `inventory-damaged`
 */
export async function visitRows(
  batch: BatchFolder,
  visit: (row: StoredRow) => void,
  onDamage?: (error: SwarmkeepError) => void,
): Promise<void> {
  const { base, count } = batch.facts;
  const skip = (error: unknown): undefined => {
    if (onDamage === undefined || !hasCode(error, "inventory-damaged")) throw error;
    return void onDamage(error);
  };
  const file: InventoryFile | undefined = await openInventoryFile(batch.file(INVENTORY_FILE), count).catch(skip);
  const headings = file?.columns ?? [];
  try {
    for (let from = 0; from < count; from += BLOCK_ROWS) {
      const rows = await file?.rows(from / BLOCK_ROWS).catch(skip);
      for (let at = from; at < Math.min(count, from + BLOCK_ROWS); at++)
        visit({ index: base + at, cells: rows?.[at - from] ?? [], headings, labelHeadings: file?.labelHeadings });
    }
  } finally {
    await file?.close();
  }
}

/** Returns the position of each listed heading among the stored ones, or -1. Case counts only to tell two apart. */
export function storedPositions(listed: readonly string[], stored: readonly string[]): number[] {
  const [exact, names] = [new Map(stored.map((heading, at) => [heading, at])), new Set(listed)];
  const others = new Map(
    [...exact].flatMap(([heading, at]) => (names.has(heading) ? [] : [[heading.toLowerCase(), at]])),
  );
  return listed.map((heading) => {
    const at = exact.get(heading) ?? others.get(heading.toLowerCase()) ?? -1;
    if (!exact.has(heading)) others.delete(heading.toLowerCase());
    return at;
  });
}

/**
 * Returns a batch's inventory with other values in some cells.
 * @param changed by the device's index; null keeps a value
 * @throws SwarmkeepError `bad-inventory` if the result exceeds a limit; `inventory-damaged`
 */
export async function changedInventory(
  batch: BatchFolder,
  { headings: listed, labelHeadings: listedLabels }: Pick<ReturningList, "headings" | "labelHeadings">,
  changed: ReadonlyMap<number, readonly (string | null)[]>,
): Promise<Uint8Array> {
  const writer = new InventoryWriter();
  let [all, positions]: [string[], number[] | undefined] = [[], undefined];
  let ownLabels: LabelHeadings | undefined;
  await visitRows(batch, ({ index, cells, headings, labelHeadings }) => {
    ownLabels = labelHeadings;
    if (positions === undefined) [all, positions] = [[...headings], storedPositions(listed, headings)];
    const row = [...cells];
    for (const [cell, value] of changed.get(index)?.entries() ?? []) {
      if (value === null) continue;
      const column = cell - LABELS.length;
      if (positions[column] === -1) positions[column] = all.push(listed[column] as string) - 1;
      row[column < 0 ? cell : LABELS.length + (positions[column] as number)] = value;
    }
    if (all.length > MAXIMUM_COLUMNS) throw tooLarge(index, `${MAXIMUM_COLUMNS} columns`);
    if (changed.has(index) && row.join().length > MAXIMUM_ROW_LENGTH)
      throw tooLarge(index, `${MAXIMUM_ROW_LENGTH} characters`);
    writer.add(Array.from(row, (cell) => cell ?? ""));
  });
  return writer.finish(all, ownLabels && mergedHeadings(ownLabels, listedLabels));
}

function tooLarge(index: number, limit: string): SwarmkeepError {
  return new SwarmkeepError(`with the list's cells, device ${index} would have more than ${limit}`, {
    kind: "usage",
    code: "bad-inventory",
    advice: "Leave out some columns.",
  });
}

/** Gives a batch its inventory, or replaces it. The caller holds the folder's lock. */
export function saveInventory(batch: BatchFolder, inventory: Uint8Array): Promise<void> {
  return writeAtomically(batch.file(INVENTORY_FILE), inventory);
}
