/**
 * Reads a list of devices, for inventories and for plain lists of keys. Each row becomes a device or is refused by its
 * number; only empty rows, comments, the heading, the titles above it and the CAs of a bundle are no devices.
 */
import { UNPACK } from "../../base/encoding/files/outline.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { MAXIMUM_BATCH } from "../batch-folder.js";
import { type ColumnChoices, givenHeadings } from "./columns.js";
import { type ColumnUse, DeviceTable, type ListedDevice } from "./device-table.js";
import { rateAsDevices } from "./heading-row.js";
import type { Role } from "./headings.js";
import { type FoundKey, ROUNDED } from "./key-cell.js";
import { LABELS, LABEL_NAMES, comparable, type LabelHeadings } from "./labels.js";
import { type ListFormat, type RowOptions, readRows } from "./list-rows.js";
import { ListProblem, type ListSource, MAXIMUM_LIST, type Row, SPLIT } from "./list-source.js";
import { NumbersByValue } from "./packed.js";

/** Number of rows sampled to detect the heading and the columns. */
const SAMPLE = 200;
/** Maximum number of rejected rows named in one error. */
const MAXIMUM_PROBLEMS = 10;

export interface ListOptions extends RowOptions {
  readonly columns?: ColumnChoices | undefined;
  /** Decides whether a valid row becomes a device. The caller reports the others, even if none remains. */
  readonly admits?: ((device: ListedDevice, place: string) => boolean) | undefined;
  /** Whether a CA has exported the list. `admits` then also gets the rows without a usable key, and must refuse them. */
  readonly isCaExport?: boolean | undefined;
  /** Leaves serial numbers with an exponent to the caller, which compares them with the registered ones. */
  readonly passesRounded?: boolean | undefined;
  /** Leaves repeated MAC addresses to the caller, whose list may span several batches. */
  readonly passesRepeatedMacs?: boolean | undefined;
}

/** How a list was read. */
export interface ListReading {
  readonly format: string;
  readonly unreadSheets: readonly string[];
  readonly devices: number;
  readonly uses: readonly ColumnUse[];
  /** Number of keys of each form; empty for a list without keys. */
  readonly keys: Partial<Readonly<Record<FoundKey["form"], number>>>;
  /** Headings of the additional columns, which are stored after serial number, MAC address and name. */
  readonly kept: readonly string[];
}

export const labelHeadingsOf = ({ uses }: ListReading): LabelHeadings =>
  LABELS.map((label) => {
    const column = uses.find(({ use }) => use === label);
    return column === undefined ? "" : column.heading || label;
  });

/** Tracks values that must be unique within a batch, and the file and line in which each device was listed. */
export class RowLocations {
  readonly numbers = new NumbersByValue();
  readonly lines: number[] = [];
  readonly files: { readonly first: number; readonly path: string; readonly format: ListFormat }[] = [];

  /** Describes where a device was listed. @param device its position across all of the batch's files */
  of(device: number, withPath = false): string {
    const { first, path, format } = this.files.findLast(
      (file) => file.first <= device,
    ) as RowLocations["files"][number];
    const line = this.lines[device] as number;
    const block = line === 0 ? `entry ${device - first + 1}` : `block ${device - first + 1} (line ${line})`;
    const place = format.kind === "pem" ? block : lineName(format, line);
    return withPath ? `${place} of ${path}` : place;
  }
}

const lineName = ({ kind }: ListFormat, line: number): string => `${kind === "xlsx" ? "row" : "line"} ${line}`;

/**
 * Passes each device to `take`, which may refuse its row with a ListProblem.
 * @param wanted the roles to read; `key` alone drops all other columns
 * @throws ListProblem; SwarmkeepError `repeated-public-key`, and file errors
 */
export async function readDeviceList(
  source: ListSource,
  wanted: readonly Role[],
  options: ListOptions,
  take: (device: ListedDevice, place: string) => void,
  places: RowLocations = new RowLocations(),
): Promise<ListReading> {
  const choices = options.columns ?? {};
  let list: DeviceList | undefined;
  await readRows(source, options, {
    rate: (rows) => rateAsDevices(rows, givenHeadings(choices)),
    isAscii: wanted.length === 1,
    skipsAuthorities: !options.isCaExport,
    begin(format) {
      const begun = (list = new DeviceList({
        path: source.path,
        format,
        wanted,
        choices,
        take,
        places,
        admits: options.admits,
        isCaExport: options.isCaExport,
        passesRounded: options.passesRounded,
        passesRepeatedMacs: options.passesRepeatedMacs,
      }));
      return (row) => begun.add(row);
    },
  });
  return (list as DeviceList).end();
}

interface ListRequest extends Pick<ListOptions, "admits" | "isCaExport" | "passesRounded" | "passesRepeatedMacs"> {
  readonly path: string;
  readonly format: ListFormat;
  readonly wanted: readonly Role[];
  readonly choices: ColumnChoices;
  readonly take: (device: ListedDevice, place: string) => void;
  readonly places: RowLocations;
}

class DeviceList {
  readonly #order: ListRequest;
  readonly #sample: Row[] = [];
  readonly #problems: ListProblem[] = [];
  readonly #keys: Partial<Record<FoundKey["form"], number>> = {};
  #table: DeviceTable | undefined;
  #rows = 0;
  #devices = 0;
  #leftOut = 0;
  #characters = 0;

  constructor(order: ListRequest) {
    this.#order = order;
    order.places.files.push({ first: order.places.lines.length, path: order.path, format: order.format });
  }

  add(row: Row): void {
    if (this.#table !== undefined) this.#read(this.#table, row);
    else if (this.#sample.push(row) === SAMPLE) this.#begin();
  }

  end(): ListReading {
    const table = this.#table ?? (this.#sample.length > 0 ? this.#begin() : undefined);
    if (this.#problems.length > 0) throw this.#refusal("");
    if (table === undefined || this.#devices + this.#leftOut === 0) {
      throw new ListProblem(
        `it contains no ${this.#order.wanted.length === 1 ? "key" : "device"}`,
        "Export the list again.",
      );
    }
    return {
      format: this.#order.format.description,
      unreadSheets: this.#order.format.unreadSheets ?? [],
      devices: this.#devices,
      uses: table.uses(),
      keys: this.#keys,
      kept: table.kept,
    };
  }

  #begin(): DeviceTable {
    const { format, wanted, choices } = this.#order;
    const place = ({ line }: Row): string => lineName(format, line);
    const table = (this.#table = new DeviceTable(this.#sample, format, wanted, choices, place, this.#order));
    for (const row of this.#sample.splice(0).slice(table.from)) this.#read(table, row);
    return table;
  }

  #read(table: DeviceTable, row: Row): void {
    const { places, take, admits } = this.#order;
    const number = places.lines.push(row.line) - 1;
    // Count empty cells too: they take no bytes in a workbook, so the file size does not limit them.
    for (const cell of row.cells) this.#characters += cell.length + 1;
    if (this.#characters > MAXIMUM_LIST) throw new ListProblem(`it has more than ${MAXIMUM_LIST} characters`, SPLIT);
    if (this.#order.format.authorities?.has(this.#rows++)) return;
    try {
      const device = table.read(row);
      if (device === undefined) return void places.lines.pop();
      const place = places.of(number);
      if (admits?.(device, place) === false) return void this.#leftOut++;
      this.#expectUnique(device, number);
      take(device, place);
      if (device.found) this.#keys[device.found.form] = (this.#keys[device.found.form] ?? 0) + 1;
      this.#devices++;
    } catch (error) {
      if (!(error instanceof ListProblem))
        throw this.#problems.length > 0 ? this.#refusal("; later rows were not read") : error;
      const count = this.#problems.push(new ListProblem(`${places.of(number)} ${error.message}`, error.advice));
      if (count === MAXIMUM_PROBLEMS) throw this.#refusal("; later rows were not read");
    }
    if (this.#devices > MAXIMUM_BATCH) throw new ListProblem(`it has more than ${MAXIMUM_BATCH} devices`, SPLIT);
  }

  #refusal(ending: string): ListProblem {
    return new ListProblem(this.#problems.map(({ message }) => message).join("; ") + ending, this.#problems[0]?.advice);
  }

  #expectUnique({ found, row }: ListedDevice, number: number): void {
    const { places, path, passesRounded, passesRepeatedMacs } = this.#order;
    const earlier = found && places.numbers.claim("key", found.key.bytes, number);
    if (earlier !== undefined) {
      // Two devices with one key could take each other's identity.
      throw new SwarmkeepError(`${places.of(number, true)} has the same key as ${places.of(earlier, true)}`, {
        kind: "usage",
        code: "repeated-public-key",
        advice: "Remove the repeated row, or ask the factory for the right key: each device needs its own.",
        details: { path },
      });
    }
    if (found?.issuer && found.subject) this.#expectNoAuthority(found.issuer, found.subject, number);
    for (const [column, label] of (["serial", "mac"] as const).entries()) {
      const value = comparable(label, row[column]);
      const other = value === undefined ? undefined : places.numbers.claim(label, value, number);
      // Rounding makes serial numbers equal, and the comparison names that cause.
      if (
        other === undefined ||
        (label === "mac" ? passesRepeatedMacs : passesRounded && ROUNDED.test(value as string))
      )
        continue;
      throw new ListProblem(
        `has the same ${LABEL_NAMES[label]} as ${places.of(other)}: ${quotedText(row[column] as string)}`,
        `Correct one of them. If these values do not identify devices, use --column ${label}=none.`,
      );
    }
  }

  /** A factory's file of certificates often includes that of its authority, which must not become a device. */
  #expectNoAuthority(issuer: Uint8Array, subject: Uint8Array, number: number): void {
    const { places } = this.#order;
    const advice = `Remove the certificates of authorities from the list. ${UNPACK}`;
    const issued = places.numbers.get("issuer", subject);
    if (issued !== undefined)
      throw new ListProblem(`is the certificate of the authority that issued ${places.of(issued)}`, advice);
    places.numbers.claim("subject", subject, number);
    if (Buffer.compare(issuer, subject) === 0 || places.numbers.claim("issuer", issuer, number) !== undefined) return;
    const authority = places.numbers.get("subject", issuer);
    if (authority !== undefined)
      throw new ListProblem(`was issued by ${places.of(authority)}, which is an authority`, advice);
  }
}
