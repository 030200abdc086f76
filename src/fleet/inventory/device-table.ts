/** Reads the rows of a table as devices, once its heading and columns are known. */
import { quotedText } from "../../base/statements/text.js";
import { contentOf } from "../former-ca/export-cells.js";
import {
  type ColumnChoices,
  type Columns,
  NONE,
  chooseColumns,
  columnName,
  givenHeadings,
  mayHaveKeys,
  numberedLabel,
} from "./columns.js";
import { findStart, hasDigit, isComment, looksLikeHeading, looksLikeMac } from "./heading-row.js";
import { type Role, certaintyOf } from "./headings.js";
import type { InventoryRow } from "./inventory-file.js";
import { type FoundKey, ROUNDED, keyIn, looksLikeKey, readKeyCell, subjectLabel } from "./key-cell.js";
import { LABELS, type Label, macAddressOf } from "./labels.js";
import type { ListFormat } from "./list-rows.js";
import { ListProblem, MAXIMUM_COLUMNS, NO_RESULT, type Row } from "./list-source.js";

export interface ListedDevice {
  readonly found: FoundKey | undefined;
  /** In a CA's export, a certificate whose key no device can have. */
  readonly unsupported?: Uint8Array | undefined;
  /** In a CA's export, a CRL in place of a certificate. */
  readonly crl?: Uint8Array | undefined;
  /** Text of the column `index`. */
  readonly index: string | undefined;
  readonly row: InventoryRow;
}

/** How the import uses a column, or a subject attribute of the listed requests and certificates. */
export interface ColumnUse {
  readonly use: Role | "kept" | "skipped";
  /** The 1-based column number; undefined for a subject attribute. */
  readonly column: number | undefined;
  readonly heading: string;
  /** Its position in the rows of the inventory, if it is stored there. */
  readonly cell: number | undefined;
}

const SUBJECT = { serial: "serialNumber", name: "commonName" } as const;
const SPREADSHEET_ERROR = /^#(N\/A|REF!|VALUE!|NAME\?|DIV\/0!|NUM!|NULL!|NV)$/;
const TOTAL = /^((grand |sub)?totals?|sum|summe|gesamt|count|итого|合计|合計)(:|\s|$)/i;
/** Spreadsheets write whole numbers with an exponent from twelve digits on. */
const LONG_NUMBER = /E\+(1[1-9]|[2-9]\d)$/i;
export const AS_TEXT = "Format that column as text, and fill it again from the factory's data.";

/** As in `ListOptions`. */
interface TableOptions {
  readonly isCaExport?: boolean | undefined;
  readonly passesRounded?: boolean | undefined;
}

export class DeviceTable {
  /** Index of the first device among the sampled rows. */
  readonly from: number;
  /** Headings of the additional columns. A column without a heading is added when its first value appears. */
  readonly kept: string[] = [];
  readonly #keptColumns: number[] = [];
  readonly #headings: readonly string[];
  readonly #columns: Columns;
  readonly #choices: ColumnChoices;
  readonly #format: ListFormat;
  /** A typical device row, against which other rows are compared. */
  readonly #model: Row;
  /** The row below the heading, if it seems to have translations or units. */
  readonly #secondHeading: Row | undefined;
  /** Columns in which a key would contradict the first rows, which have nothing of that form there. */
  readonly #keyless: readonly number[];
  readonly #isKeysOnly: boolean;
  readonly #isCaExport: boolean;
  /** The column of serial numbers, if these may have an exponent. */
  readonly #roundedColumn: number | undefined;
  /** Whether the user ignores the keys of PEM blocks, which then supply only the names of their subjects. */
  readonly #isSubjectsOnly: boolean;
  readonly #fromSubject = new Set<keyof typeof SUBJECT>();

  /** @param rows the first rows, at least one @throws ListProblem */
  constructor(
    rows: readonly Row[],
    format: ListFormat,
    wanted: readonly Role[],
    choices: ColumnChoices,
    place: (row: Row) => string,
    { isCaExport = false, passesRounded = false }: TableOptions,
  ) {
    const { heading, from } =
      format.kind === "pem"
        ? { heading: undefined, from: 0 }
        : findStart(rows, givenHeadings(choices), numberedLabel(choices), place, isCaExport);
    const devices = rows.slice(from);
    this.#model = devices.find(({ cells }) => cells.some(looksLikeKey)) ?? heading ?? (rows[0] as Row);
    // In CSV, an extra cell may come from a stray separator, so the heading or a typical row sets the table's width. In
    // other formats, or if only keys are read, the widest row does.
    const shapes =
      format.kind === "csv" && wanted.length > 1 ? [heading ?? this.#model] : [heading ?? this.#model, ...devices];
    const width = Math.max(...shapes.map(({ cells }) => cells.length));
    if (width > MAXIMUM_COLUMNS)
      throw new ListProblem(`it has ${width} columns, above the limit of ${MAXIMUM_COLUMNS}`);
    this.#headings = Array.from({ length: width }, (_, column) => heading?.cells[column] ?? "");
    const sample = devices.filter((row) => !isComment(row, this.#model));
    this.#isSubjectsOnly = format.kind === "pem" && choices.key === NONE;
    const forColumns = this.#isSubjectsOnly ? { ...choices, key: "1" } : choices;
    this.#columns = chooseColumns(this.#headings, sample, wanted, forColumns, place, isCaExport);
    this.#isCaExport = isCaExport;
    this.#roundedColumn = passesRounded ? this.#columns.roles.serial : undefined;
    this.#keyless = [...this.#headings.keys()].filter(
      (column) =>
        choices.key !== NONE &&
        !this.#columns.chosen.includes(column) &&
        mayHaveKeys(this.#headings[column] as string) &&
        !sample.some(({ cells }) => looksLikeKey(cells[column] ?? "")),
    );
    const { serial } = this.#columns.roles;
    this.#secondHeading = serial !== undefined && looksLikeHeading(sample, serial) ? sample[0] : undefined;
    this.from = from;
    this.#choices = choices;
    this.#format = format;
    this.#isKeysOnly = wanted.length === 1;
    if (this.#isKeysOnly && !this.hasKeys) throw new ListProblem("it contains no key");
    for (const [column, name] of this.#headings.entries()) if (name !== "") this.#keep(column);
  }

  get hasKeys(): boolean {
    return this.#columns.roles.key !== undefined;
  }

  uses(): ColumnUse[] {
    const cellOf = (use: ColumnUse["use"], column: number): number | undefined => {
      const cell =
        use === "kept" ? LABELS.length + this.#keptColumns.indexOf(column) : LABELS.findIndex((label) => label === use);
      return cell === -1 ? undefined : cell;
    };
    const of = (use: ColumnUse["use"], column: number): ColumnUse => ({
      use,
      column: column + 1,
      heading: this.#headings[column] ?? "",
      cell: cellOf(use, column),
    });
    const columns = [
      ...Object.entries(this.#columns.roles).map(([role, column]) =>
        of(this.#isSubjectsOnly ? "skipped" : (role as Role), column),
      ),
      ...this.#keptColumns.map((column) => of("kept", column)),
      ...this.#columns.skipped.map((column) => of("skipped", column)),
    ].sort((one, other) => (one.column as number) - (other.column as number));
    return [
      ...columns,
      ...[...this.#fromSubject].map((use) => ({
        use,
        column: undefined,
        heading: SUBJECT[use],
        cell: LABELS.indexOf(use),
      })),
    ];
  }

  /**
   * Parses a row; returns undefined for a comment.
   * @throws ListProblem whose message the caller prefixes with the row's location
   */
  read(row: Row): ListedDevice | undefined {
    const { cells } = row;
    if (this.#format.kind === "csv" && cells.some((cell) => this.#enclosesRows(cell))) {
      throw new ListProblem(`has a quotation mark that encloses ${this.hasKeys ? "keys" : "devices"} of other lines`);
    }
    if (
      /^#(\s|[0-9a-f]{64}|0x)/i.test(cells[0] ?? "") &&
      cells.some((cell) => looksLikeKey(cell.replace(/^#\s*/, "")))
    ) {
      throw new ListProblem("has a key in a comment: delete the line, or remove its # to include the device");
    }
    if (isComment(row, this.#model)) return undefined;
    this.#expectResults(cells);
    if (this.#isKeysOnly) return { found: this.#key(cells), index: undefined, row: [] };
    if (this.#format.kind === "csv" && cells.some((cell, column) => column >= this.#headings.length && cell !== "")) {
      throw new ListProblem(
        `has ${cells.length} cells, but the table has ${this.#headings.length} columns`,
        "Put quotation marks around a value that contains the separator.",
      );
    }
    let found: FoundKey | undefined;
    try {
      found = this.hasKeys ? this.#key(cells) : undefined;
    } catch (error) {
      return this.#withoutKey(cells, error);
    }
    if (found === undefined) this.#expectDevice(row);
    this.#expectSeparateCells(row);
    const labels = LABELS.map((label) => this.#label(label, cells, found));
    for (const [column, cell] of cells.entries()) {
      if (cell === "" || this.#columns.skipped.includes(column)) continue;
      if (!this.#headings[column]) this.#keep(column);
      this.#expectAllDigits(cell, column);
      const problem = cell.includes("PRIVATE KEY-----")
        ? "a private key"
        : cell.includes("\ufffd")
          ? "invalid characters"
          : "";
      if (problem === "") continue;
      const advice = `Leave it out with --column skip=${column + 1}${problem === "a private key" ? "" : ", or name the file's --encoding"}.`;
      throw new ListProblem(`has ${problem} in ${columnName(this.#headings, column)}`, advice);
    }
    const { index } = this.#columns.roles;
    if (this.#isSubjectsOnly && labels.every((label) => label === ""))
      throw new ListProblem("has no serial number or name beside its key", "Leave out --column key=none.");
    return {
      found: this.#isSubjectsOnly ? undefined : found,
      index: index === undefined ? undefined : (cells[index] ?? ""),
      row: [...labels, ...this.#keptColumns.map((column) => cells[column] ?? "")],
    };
  }

  /** Returns an intact row of a CA's export whose key is missing or unsupported. @throws `error` for any other row */
  #withoutKey(cells: readonly string[], error: unknown): ListedDevice {
    const { roles } = this.#columns;
    const content = this.#isCaExport && error instanceof ListProblem ? contentOf(cells[roles.key ?? -1]) : undefined;
    // A stray separator must not hide a certificate.
    if (!content || (!content.certificate && cells.some((cell) => contentOf(cell)?.certificate))) throw error;
    const row = LABELS.map((label) => cells[roles[label] ?? -1] ?? "");
    return { found: undefined, unsupported: content.certificate?.x509.raw, crl: content.crl, index: undefined, row };
  }

  #expectResults(cells: readonly string[]): void {
    const { roles, skipped } = this.#columns;
    const isUsed = (at: number): boolean => (this.#isKeysOnly ? at === roles.key : !skipped.includes(at));
    const column = cells.findIndex((cell, at) => cell === NO_RESULT && isUsed(at));
    if (column === -1) return;
    throw new ListProblem(
      `has a formula in ${columnName(this.#headings, column)} whose result is not stored in the file`,
      "Open the workbook in a spreadsheet program and save it, which stores the results.",
    );
  }

  #expectSeparateCells({ spans = [] }: Row): void {
    for (const { left, right } of spans) {
      const covered = this.#headings.findIndex(
        (heading, at) => at > left && at <= right && heading !== "" && !this.#columns.skipped.includes(at),
      );
      if (covered === -1) continue;
      throw new ListProblem(
        `has a merged cell that covers ${columnName(this.#headings, left)} and ${columnName(this.#headings, covered)}`,
        "Unmerge the cell and give each column its value, or delete the row if it is not a device.",
      );
    }
  }

  #expectAllDigits(cell: string, column: number): void {
    if (column === this.#roundedColumn || !LONG_NUMBER.test(cell) || !ROUNDED.test(cell)) return;
    if (this.#columns.chosen.includes(column) && this.#keptColumns.includes(column)) return;
    throw new ListProblem(
      `has ${quotedText(cell)} in ${columnName(this.#headings, column)}: a spreadsheet stored it as a number, and lost its last digits`,
      `${AS_TEXT} If the value is a quantity, --column keep=${column + 1} stores it as it is.`,
    );
  }

  #keep(column: number): void {
    const { roles, skipped } = this.#columns;
    if (this.#keptColumns.includes(column) || skipped.includes(column) || Object.values(roles).includes(column)) return;
    let name = this.#headings[column] || `column ${column + 1}`;
    while (this.kept.includes(name)) name += ` (${column + 1})`;
    this.kept.push(name);
    this.#keptColumns.push(column);
  }

  #enclosesRows(cell: string): boolean {
    if (!cell.includes("\n") || !/[,;\t|]/.test(cell)) return false;
    return cell.split(/[,;\t|\n"]/).some((part) => (this.hasKeys ? looksLikeKey : looksLikeMac)(part.trim()));
  }

  #key(cells: readonly string[]): FoundKey {
    const column = this.#columns.roles.key as number;
    const cell = cells[column] ?? "";
    if (!looksLikeKey(cell)) {
      const other = cells.findIndex((one) => keyIn(one) !== undefined);
      // A stray separator in an earlier cell shifts the key. That is harmless if only keys are imported.
      const mayBeKey = other !== -1 && (other > column || !looksLikeKey(this.#model.cells[other] ?? ""));
      const isMoved = mayBeKey && cells.length - other === this.#model.cells.length - column;
      if (isMoved && this.#isKeysOnly) return readKeyCell(cells[other] as string);
      if (other !== -1)
        throw new ListProblem(`has a key in column ${other + 1}, but other rows in column ${column + 1}`);
    }
    // A decimal comma splits a key that a spreadsheet turned into a number, so look for it in all cells.
    if (cell !== "") return readKeyCell(looksLikeKey(cell) ? cell : (cells.find((one) => ROUNDED.test(one)) ?? cell));
    const advice = "Enter the key, or move the row to a separate list. To ignore all keys, give --column key=none.";
    throw new ListProblem(`has no key in column ${column + 1}`, this.#isKeysOnly ? undefined : advice);
  }

  /** Rejects totals and notes below a table, which could be mistaken for devices in a list without keys. */
  #expectDevice(row: Row): void {
    const { cells } = row;
    const { roles } = this.#columns;
    const label = LABELS.find((one) => roles[one] !== undefined);
    const column = label === undefined ? undefined : (roles[label] as number);
    const remove = "Delete the row if it is not a device; otherwise complete it.";
    if (column !== undefined && !cells[column])
      throw new ListProblem(`has no value in ${columnName(this.#headings, column)}`, remove);
    const first = cells.find((cell) => cell !== "") ?? "";
    const own = cells[column ?? 0] ?? "";
    const namesColumn = label !== undefined && !hasDigit(own) && certaintyOf(label, own) > 1;
    const isHeading =
      namesColumn || row === this.#secondHeading || cells.every((cell, at) => cell === (this.#headings[at] ?? ""));
    const isNote = cells.length === 1 && this.#headings.length > 1 && /\s/.test(first);
    if (TOTAL.test(first) || isHeading || isNote)
      throw new ListProblem(`seems to be a total, a heading or a note: ${quotedText(first)}`, remove);
    const keyed = this.#keyless.find((at) => keyIn(cells[at] ?? "") !== undefined);
    if (keyed === undefined) return;
    throw new ListProblem(
      `has a key in column ${keyed + 1}, but the first rows have none`,
      "Choose with --column key=NUMBER or key=none.",
    );
  }

  #label(label: Label, cells: readonly string[], found: FoundKey | undefined): string {
    const column = this.#columns.roles[label];
    if (column === undefined) {
      if (label === "mac" || found?.subject === undefined || this.#choices[label] === NONE) return "";
      const value = subjectLabel(found.subject, label);
      if (value !== "") this.#fromSubject.add(label);
      return value;
    }
    const cell = cells[column] ?? "";
    if (cell === "" || label === "name") return cell;
    const where = (): string => `${quotedText(cell)} in ${columnName(this.#headings, column)}`;
    if (column !== this.#roundedColumn && ROUNDED.test(cell))
      throw new ListProblem(`has ${where()}, which a spreadsheet converted to a number`, AS_TEXT);
    if (SPREADSHEET_ERROR.test(cell)) throw new ListProblem(`has the failed formula ${where()}`, AS_TEXT);
    const value = label === "mac" ? macAddressOf(cell) : cell;
    if (value !== undefined) return value;
    throw new ListProblem(
      `has ${where()}, which is not a MAC address`,
      "Correct it, or store the column as plain text with --column mac=none.",
    );
  }
}
