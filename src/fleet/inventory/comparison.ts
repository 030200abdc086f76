/**
 * Compares a list with the devices that are registered, for every command and operation that takes such a list again
 * (docs/protocol/device-lists.md, section 4). Labels decide which device a revocation hits, so none may change its
 * device by accident.
 */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import type { BatchFolder } from "../batch-folder.js";
import { NOBODY, type Registered, findHolders, visitDevices } from "./label-holders.js";
import { LABELS, LABEL_NAMES, type Label, isSameLabel } from "./labels.js";
import type { ReturningList } from "./returning-list.js";
import { type Matching, matchInBatch, matchInFleet, namesIndex } from "./row-matching.js";
import { type CellChange, type StoredRow, storedPositions } from "./stored-rows.js";

/** Limits the changes in a result; `changedCells` counts all. */
export const MAXIMUM_CHANGES = 1_000;
const SHOWN_REPEATS = 3;

export interface CompareOptions {
  /** Whether the list's cells are to replace those of the inventory. Otherwise only new rows count. */
  readonly isApplied: boolean;
  /** Accepts a new serial number that a spreadsheet may have made of a registered one. */
  readonly allowsSimilar?: boolean | undefined;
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
  { isApplied, allowsSimilar = false }: CompareOptions,
  onChange?: ChangeVisitor,
): Promise<Comparison> {
  const holders = await findHolders(list, registered);
  const { replaced } = registered;
  const matching =
    replaced === undefined
      ? matchInFleet(list, holders, allowsSimilar)
      : matchInBatch(list, holders, { ...registered, replaced }, allowsSimilar);
  const labels = new LabelFates(list, matching);
  const changes: CellChange[] = [];
  let [changedCells, changedDevices] = [0, 0];
  for (const batch of registered.batches.filter((one) => holders.concerned.has(one))) {
    let positions: number[] | undefined;
    await visitDevices(registered, batch, (stored) => {
      positions ??= storedPositions(list.headings, stored.headings);
      const { index } = stored;
      const listed = cellsFor(list, matching, index);
      // A replacement also erases the labels that the list lacks, except for a serial number that validators have.
      if (batch === replaced)
        for (const cell of LABELS.keys()) listed[cell] ||= cell === 0 && registered.serials.has(index) ? null : "";
      labels.follow(stored, isApplied ? listed : []);
      // The first row that a device gets changes nothing that a user knows.
      if (batch === replaced && stored.cells.every((cell) => cell === "")) return;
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
  return { ...matching, changes, changedCells, changedDevices, warnings: labels.check(isApplied) };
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

/** Follows the labels that both the list and a registered device have. Each is known by the first row that has it. */
class LabelFates {
  readonly #list: ReturningList;
  readonly #matching: Matching;
  /** For each label and row: a device that has the label, preferably one that keeps it. */
  readonly #holders: Float64Array[];
  readonly #isKept: Uint8Array[];
  /** For each label and row: whether the row's own device has that label already. */
  readonly #isOwn: Uint8Array[];

  constructor(list: ReturningList, matching: Matching) {
    [this.#list, this.#matching] = [list, matching];
    this.#holders = LABELS.map(() => new Float64Array(list.length).fill(NOBODY));
    this.#isKept = LABELS.map(() => new Uint8Array(list.length));
    this.#isOwn = LABELS.map(() => new Uint8Array(list.length));
  }

  /** @param next the device's labels after the import; null or absent where they stay */
  follow({ index, cells }: StoredRow, next: readonly (string | null)[]): void {
    for (const [column, label] of LABELS.entries()) {
      const first = this.#list.withLabel(label, cells[column]);
      if (first === undefined) continue;
      const [holders, isKept] = [this.#holders[column] as Float64Array, this.#isKept[column] as Uint8Array];
      if (this.#matching.devices[first] === index) (this.#isOwn[column] as Uint8Array)[first] = 1;
      if (isKept[first] === 1) continue;
      holders[first] = index;
      isKept[first] = Number(isSameLabel(label, cells[column], next[column] ?? cells[column]));
    }
  }

  /** Returns warnings of labels that two devices will share. @throws SwarmkeepError `label-moved` */
  check(isApplied: boolean): string[] {
    const repeats: string[] = [];
    let count = 0;
    for (const [position, index] of this.#matching.devices.entries()) {
      if (!isApplied && index !== NOBODY) continue;
      const row = this.#list.row(position);
      for (const [column, label] of LABELS.entries()) {
        const text = row.cells[column] ?? "";
        // Only names repeat within a list.
        const first = label === "name" ? (this.#list.withLabel(label, text) ?? position) : position;
        const holder = this.#holders[column]?.[first] ?? NOBODY;
        if (holder === NOBODY || this.#isOwn[column]?.[first] === 1) continue;
        const problem = `${this.#list.placeOf(row)} has the ${LABEL_NAMES[label]} ${quotedText(text)} of device ${holder}`;
        if (this.#isKept[column]?.[first] !== 1) {
          if (!namesIndex(row, index)) throw labelMoved(problem, label, holder, index);
        } else if (label !== "name" && ++count <= SHOWN_REPEATS)
          repeats.push(`${problem}, so that it names two devices`);
      }
    }
    return count > SHOWN_REPEATS ? [...repeats, `${count - SHOWN_REPEATS} further rows repeat such a label`] : repeats;
  }
}

function labelMoved(problem: string, label: Label, from: number, to: number): SwarmkeepError {
  const isNew = to === NOBODY;
  const remedy = isNew
    ? `change device ${from} first, with a list that lacks this row`
    : `add a column \`index\` with ${to} in this row`;
  return new SwarmkeepError(`${problem}, and would move it to ${isNew ? "a new device" : `device ${to}`}`, {
    kind: "usage",
    code: "label-moved",
    advice: `Check whether only some columns of the list were sorted. If the ${LABEL_NAMES[label]} has to move, ${remedy}.`,
    details: { label, from, to: isNew ? null : to },
  });
}
