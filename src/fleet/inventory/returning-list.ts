/** A list that may have devices which are already registered. It stays in memory, packed, and is searched by label. */
import * as v from "../../base/encoding/schema.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { lookupBytes } from "../tls-only-keys.js";
import { type ListReading, labelHeadingsOf } from "./device-list.js";
import type { ListedDevice } from "./device-table.js";
import { ROUNDED } from "./key-cell.js";
import { LABELS, type Label, type LabelHeadings, comparable } from "./labels.js";
import { NumbersByValue } from "./packed.js";
import { listedForm, precisionOf, registeredForms } from "./similar-serials.js";

export interface ListedRow {
  /** For messages, such as `line 3`. */
  readonly place: string;
  /** Serial number, MAC address, name, and the cells of `headings`. Null where the row says nothing, unlike an empty cell. */
  readonly cells: readonly (string | null)[];
  /** The text with which the row names its device's index; empty if it names none. */
  readonly index: string;
  /** Whether a file has the serial number with an exponent, so that its digits are probably lost. */
  readonly isRounded: boolean;
}

const ROW = v.tuple([v.string(), v.array(v.nullable(v.string())), v.string(), v.boolean()]);

/** Rows are named by their position, from 0. */
export class ReturningList {
  /** The file's name; undefined for the rows of a program. */
  readonly path: string | undefined;
  /** The headings of the cells after the labels. */
  headings: readonly string[] = [];
  labelHeadings: LabelHeadings = [];
  hasKeys = false;
  /** The position of a further column `index`, which only confirms the device that a serial number names. */
  indexCell: number | undefined;
  /** As JSON, which takes a third of the memory of objects. */
  readonly #rows: string[] = [];
  readonly #positions = new NumbersByValue();
  readonly #repeatedNames = new Set<number>();
  readonly #precisions = new Set<number>();
  /** The labels that any row has, so that the others cost no search. */
  readonly #labels = new Set<Label>();
  /** The cells for which a file has no column. */
  #absent: readonly number[] = [];

  constructor(path?: string) {
    this.path = path;
  }

  get length(): number {
    return this.#rows.length;
  }

  add({ place, cells, index, isRounded }: ListedRow, key: CertifiedKey | undefined): void {
    const position = this.#rows.push(JSON.stringify([place, cells, index, isRounded])) - 1;
    if (key !== undefined) {
      this.hasKeys = true;
      this.#positions.claim("key", lookupBytes(key), position);
    }
    for (const [column, label] of LABELS.entries()) {
      const value = comparable(label, cells[column] ?? undefined);
      if (value === undefined) continue;
      this.#labels.add(label);
      const first = this.#positions.claim(label, value, position);
      if (label === "name" && first !== undefined) this.#repeatedNames.add(first);
      if (label !== "serial") continue;
      this.#positions.claim("form", listedForm(value), position);
      const precision = precisionOf(value);
      if (precision !== undefined) this.#precisions.add(precision);
    }
  }

  /** Adds a row of a file. */
  addDevice({ row, index = "", found }: ListedDevice, place: string): void {
    const isRounded = ROUNDED.test(row[0] ?? "");
    this.add({ place, cells: row, index, isRounded }, found?.key);
  }

  /** Completes the rows of a file, whose columns are known only at its end. */
  finish(reading: ListReading, headings: readonly string[]): void {
    this.headings = headings;
    this.labelHeadings = labelHeadingsOf(reading);
    this.#absent = [...LABELS.keys()].filter((cell) => !reading.uses.some((use) => use.cell === cell));
  }

  row(position: number): ListedRow {
    const [place, cells, index, isRounded] = v.readJson(ROW, this.#rows[position] as string, v.unexpected("a row"));
    for (const cell of this.#absent) cells[cell] = null;
    return { place, cells, index: index || (cells[this.indexCell ?? -1] ?? ""), isRounded };
  }

  /** Names a row in a message. */
  placeOf({ place }: ListedRow): string {
    return this.path === undefined ? place : `${this.path}: ${place}`;
  }

  /** Returns the first row with a label. */
  withLabel(label: Label, text: string | null | undefined): number | undefined {
    const value = this.#labels.has(label) ? comparable(label, text ?? undefined) : undefined;
    return value === undefined ? undefined : this.#positions.get(label, value);
  }

  /** @param key as `lookupBytes` returns it */
  withKey(key: Uint8Array): number | undefined {
    return this.#positions.get("key", key);
  }

  /** Whether a later row has the name of this one. */
  repeatsName(position: number): boolean {
    return this.#repeatedNames.has(position);
  }

  /** Returns the rows that a spreadsheet may have made of a registered serial number, each as `firstAlike` names it. */
  similarTo(serial: string): number[] {
    const value = this.#labels.has("serial") ? comparable("serial", serial) : undefined;
    const forms = value === undefined ? [] : registeredForms(value, this.#precisions);
    return forms.flatMap((form) => this.#positions.get("form", form) ?? []);
  }

  /** Returns the first of the rows whose serial numbers have the form of this one, such as `01` and `1`. */
  firstAlike(serial: string | null | undefined): number | undefined {
    const value = comparable("serial", serial ?? undefined);
    return value === undefined ? undefined : this.#positions.get("form", listedForm(value));
  }
}
