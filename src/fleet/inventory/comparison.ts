/**
 * Compares a list with the devices that are registered, for every command and operation that takes such a list again
 * (docs/protocol/device-lists.md, section 4). Labels decide which device a revocation hits, so none may change its
 * device by accident.
 */
import type { BatchFolder } from "../batch-folder.js";
import { Discarded } from "./discarded.js";
import { type Registered, findHolders, visitDevices } from "./label-holders.js";
import { LabelMoves } from "./label-moves.js";
import { LABELS, LABEL_NAMES, isSameLabel } from "./labels.js";
import type { ReturningList } from "./returning-list.js";
import { type Matching, matchInBatch, matchInFleet, namesIndex } from "./row-matching.js";
import { type CellChange, type StoredRow, storedPositions } from "./stored-rows.js";

/** Limits the changes in a result; `changedCells` counts all. */
const MAXIMUM_CHANGES = 1_000;

export interface CompareOptions {
  /** Whether the list's cells are to replace those of the inventory. Otherwise only new rows count. */
  readonly isApplied: boolean;
  /** Accepts a new serial number that a spreadsheet may have made of a registered one. */
  readonly allowsSimilar?: boolean | undefined;
  /** Lets positions decide although no row has a known label, and the target batch has serial numbers. */
  readonly trustsOrder?: boolean | undefined;
}

export interface Differences {
  /** The first `MAXIMUM_CHANGES`. */
  readonly changes: readonly CellChange[];
  readonly changedCells: number;
  readonly changedDevices: number;
  readonly warnings: readonly string[];
}

export interface Comparison extends Matching, Differences {}

/** Receives a device's differing cells, in the form of a listed row with null for all others. */
export type ChangeVisitor = (batch: BatchFolder, index: number, cells: readonly (string | null)[]) => void;

/**
 * Changes nothing.
 * @throws SwarmkeepError `similar-serial`, `label-moved`, `bad-inventory`, `inventory-damaged`, `batch-damaged`
 */
export async function compareList(
  list: ReturningList,
  registered: Registered,
  { isApplied, allowsSimilar = false, trustsOrder = false }: CompareOptions,
  onChange?: ChangeVisitor,
): Promise<Comparison> {
  const holders = await findHolders(list, registered);
  const { target } = registered;
  const matching =
    target === undefined
      ? matchInFleet(list, holders, allowsSimilar)
      : matchInBatch(list, holders, { ...registered, target }, allowsSimilar);
  const [moves, discarded] = [new LabelMoves(list, matching, isApplied), new Discarded(list, matching, trustsOrder)];
  const changes: CellChange[] = [];
  let [changedCells, changedDevices] = [0, 0];
  for (const batch of registered.batches.filter((one) => holders.affected.has(one))) {
    let positions: number[] | undefined;
    await visitDevices(registered, batch, (stored) => {
      positions ??= storedPositions(list.headings, stored.headings);
      const { index } = stored;
      const listed = cellsFor(list, matching, index);
      if (batch === target) {
        // The import erases the labels that the list lacks, except for a serial number that validators have.
        for (const cell of LABELS.keys()) listed[cell] ||= cell === 0 && registered.serials.has(index) ? null : "";
        discarded.note(stored, listed[0] ?? null);
      }
      moves.note(stored, listed);
      // The first row that a device gets changes nothing that a user knows.
      if (batch === target && stored.cells.every((cell) => cell === "")) return;
      const changed = changedCellsOf(stored, listed, positions);
      if (changed.every((change) => change === null)) return;
      changedDevices++;
      onChange?.(
        batch,
        index,
        changed.map((change) => change?.to ?? null),
      );
      for (const [cell, change] of changed.entries()) {
        if (change === null || ++changedCells > MAXIMUM_CHANGES) continue;
        const label = LABELS[cell];
        const column = label === undefined ? (list.headings[cell - LABELS.length] as string) : LABEL_NAMES[label];
        changes.push({ index, serialNumber: stored.cells[0] ?? "", column, ...change });
      }
    });
  }
  return { ...matching, changes, changedCells, changedDevices, warnings: [...moves.check(), ...discarded.warnings()] };
}

/** Returns what a list says about a device; nothing if it has no row. */
function cellsFor(list: ReturningList, { rowOf }: Matching, index: number): (string | null)[] {
  const position = rowOf(index);
  if (position === undefined) return [];
  const row = list.row(position);
  return row.cells.map((cell, at) => (at === list.indexCell && namesIndex(row, index) ? null : cell));
}

/** @param positions of the listed headings among the stored ones */
function changedCellsOf(
  { cells }: StoredRow,
  listed: readonly (string | null)[],
  positions: readonly number[],
): (Pick<CellChange, "from" | "to"> | null)[] {
  return listed.map((to, cell) => {
    const position = positions[cell - LABELS.length] ?? -1;
    const from = (cell < LABELS.length ? cells[cell] : position === -1 ? "" : cells[LABELS.length + position]) ?? "";
    return to === null || (cell === 0 ? isSameLabel("serial", from, to) : from === to) ? null : { from, to };
  });
}
