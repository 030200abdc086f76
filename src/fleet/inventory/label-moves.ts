/** Finds the labels that a list would move from one device to another, or give to a second one. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { NOBODY } from "./label-holders.js";
import { LABELS, LABEL_NAMES, type Label, isSameLabel } from "./labels.js";
import type { ReturningList } from "./returning-list.js";
import { type Matching, namesIndex } from "./row-matching.js";
import type { StoredRow } from "./stored-rows.js";

const SHOWN_REPEATS = 3;

/** The state of one kind of label. A value that several rows have is known by the first of them. */
interface LabelState {
  /** For each value: a device that has it, preferably one that keeps it. */
  readonly holders: Float64Array;
  readonly isKept: Uint8Array;
  /** For each row: whether its own device has its value already. */
  readonly isOwn: Uint8Array;
}

export class LabelMoves {
  readonly #list: ReturningList;
  readonly #matching: Matching;
  readonly #isApplied: boolean;
  readonly #states: readonly LabelState[];

  /** @param isApplied whether the rows of registered devices are stored */
  constructor(list: ReturningList, matching: Matching, isApplied: boolean) {
    [this.#list, this.#matching, this.#isApplied] = [list, matching, isApplied];
    this.#states = LABELS.map(() => ({
      holders: new Float64Array(list.length).fill(NOBODY),
      isKept: new Uint8Array(list.length),
      isOwn: new Uint8Array(list.length),
    }));
  }

  /** Notes the labels of a registered device. @param listed its labels in the list; null or absent where they stay */
  note({ index, cells }: StoredRow, listed: readonly (string | null)[]): void {
    for (const [column, label] of LABELS.entries()) {
      const first = this.#list.withLabel(label, cells[column]);
      if (first === undefined) continue;
      const { holders, isKept, isOwn } = this.#states[column] as LabelState;
      const [isSame, position] = [
        isSameLabel(label, cells[column], listed[column] ?? cells[column]),
        this.#matching.rowOf(index),
      ];
      if (isSame && position !== undefined) isOwn[position] = 1;
      if (isKept[first] !== 1) [holders[first], isKept[first]] = [index, Number(isSame || !this.#isApplied)];
    }
  }

  /** Returns warnings of serial numbers and MAC addresses that two devices will share. @throws SwarmkeepError `label-moved` */
  check(): string[] {
    const repeats: string[] = [];
    let count = 0;
    for (const [position, index] of this.#matching.devices.entries()) {
      if (!this.#isApplied && index !== NOBODY) continue;
      const row = this.#list.row(position);
      for (const [column, label] of LABELS.entries()) {
        const { holders, isKept, isOwn } = this.#states[column] as LabelState;
        const first = isOwn[position] === 1 ? undefined : this.#list.withLabel(label, row.cells[column]);
        if (first === undefined) continue;
        const holder = holders[first] as number;
        if (holder === NOBODY && first === position) continue;
        const owner = holder === NOBODY ? this.#list.row(first).place : `device ${holder}`;
        const problem = `${this.#list.placeOf(row)} has the ${LABEL_NAMES[label]} ${quotedText(row.cells[column] ?? "")} of ${owner}`;
        if (holder !== NOBODY && isKept[first] !== 1) {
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
