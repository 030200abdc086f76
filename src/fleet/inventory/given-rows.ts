/** Turns the rows that a program gives into an inventory. Unlike the columns of a list, their meaning is not guessed. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { namesSecret } from "./headings.js";
import { InventoryWriter } from "./inventory-file.js";
import { manifestKeyIn, readKeyCell } from "./key-cell.js";
import { FORMER_NAME, type LabelHeadings, comparable, macAddressOf } from "./labels.js";
import { ListProblem, MAXIMUM_COLUMNS, MAXIMUM_ROW_LENGTH, cleanCell } from "./list-source.js";
import { NumbersByValue, PackedKeys } from "./packed.js";
import type { ReturningList } from "./returning-list.js";

export const MAXIMUM_ROWS = 100_000;
const MAXIMUM_HEADING = 100;
const FIELDS: LabelHeadings = ["serialNumber", "mac", "name"];

/** One device of a new batch. Serial numbers, MAC addresses and keys must be unique within the batch. */
export interface DeviceRow {
  readonly serialNumber?: string | undefined;
  /** An EUI-48 or EUI-64 in any usual notation. */
  readonly mac?: string | undefined;
  readonly name?: string | undefined;
  /** The device's own Ed25519 or P-256 public key, PKCS#10 request or certificate, in PEM, hexadecimal or base64. */
  readonly key?: string | undefined;
  /** Further cells by their headings. They are stored without encryption. */
  readonly columns?: Readonly<Record<string, string>> | undefined;
}

/**
 * Returns the content of the inventory file, and the keys if the rows have any.
 * @param list gets the rows, in which an absent field leaves a registered device's cell as it is. They may then
 *   span several batches, and so repeat a MAC address
 * @throws SwarmkeepError `bad-inventory`, with the position of the row in `details.row`
 */
export function importRows(
  rows: readonly DeviceRow[],
  list?: ReturningList,
): { readonly keys: PackedKeys; readonly inventory: Uint8Array; readonly hasCertificates: boolean } {
  if (rows.length > MAXIMUM_ROWS) {
    const advice = "Provision several batches, or give the list as a file.";
    throw badRow(MAXIMUM_ROWS, new ListProblem(`is beyond the limit of ${MAXIMUM_ROWS} rows`, advice));
  }
  const [keys, writer, seen] = [new PackedKeys(), new InventoryWriter(), new NumbersByValue()];
  const headings = new Map<string, number>();
  let hasCertificates = false;
  for (const [position, row] of rows.entries()) {
    const expectUnique = (
      what: string,
      kind: "key" | "serial" | "mac",
      value: string | Uint8Array | undefined,
    ): void => {
      const other = value === undefined ? undefined : seen.claim(kind, value, position);
      if (other !== undefined) throw new ListProblem(`has the same ${what} as devices[${other}]`);
    };
    try {
      const cells = cellsOf(row, headings);
      expectUnique("serial number", "serial", comparable("serial", cells[0] ?? ""));
      if (list === undefined) expectUnique("MAC address", "mac", comparable("mac", cells[1] ?? ""));
      if ((row.key === undefined) !== (rows[0]?.key === undefined))
        throw new ListProblem("differs from the first in having a key", "Give a key for all devices, or for none.");
      const found = row.key === undefined ? undefined : readKeyCell(textOf(row.key, "key"));
      const key = found && manifestKeyIn(found);
      hasCertificates ||= found?.form === "certificate";
      expectUnique("key", "key", key?.bytes);
      if (key !== undefined) keys.push(key);
      writer.add(cells.map((cell) => cell ?? ""));
      list?.add({ place: `devices[${position}]`, cells, index: "", isRounded: false }, key);
    } catch (error) {
      throw error instanceof ListProblem ? badRow(position, error) : error;
    }
  }
  if (list !== undefined) [list.headings, list.labelHeadings] = [[...headings.keys()], FIELDS];
  return { keys, inventory: writer.finish([...headings.keys()], FIELDS), hasCertificates };
}

/** Returns null for an absent field. @param headings the position of each further column; new ones are added */
function cellsOf(
  { serialNumber = "", mac, name, columns = {} }: DeviceRow,
  headings: Map<string, number>,
): (string | null)[] {
  const address = mac === undefined ? null : textOf(mac, "mac") === "" ? "" : macAddressOf(mac);
  if (address === undefined) throw new ListProblem(`has ${quotedText(mac ?? "")}, which is not a MAC address`);
  const others: string[] = [];
  for (const [heading, cell] of Object.entries(columns)) others[columnOf(heading, headings)] = textOf(cell, heading);
  const cells = [
    textOf(serialNumber, "serialNumber"),
    address,
    name === undefined ? null : textOf(name, "name"),
    ...Array.from(others, (cell) => cell ?? null),
  ];
  if (cells.join().length > MAXIMUM_ROW_LENGTH) throw new ListProblem(`has more than ${MAXIMUM_ROW_LENGTH} characters`);
  return cells;
}

function columnOf(heading: string, headings: Map<string, number>): number {
  const known = headings.get(heading);
  if (known !== undefined) return known;
  if (heading === "" || heading.length > MAXIMUM_HEADING)
    throw new ListProblem(`has the heading ${quotedText(heading)}; a heading has 1 to ${MAXIMUM_HEADING} characters`);
  if (heading === FORMER_NAME)
    throw new ListProblem(`has the reserved heading ${quotedText(heading)}`, "Choose another heading.");
  if (namesSecret(heading))
    throw new ListProblem(`seems to have a secret in ${quotedText(heading)}, and an inventory is not encrypted`);
  if (headings.size === MAXIMUM_COLUMNS) throw new ListProblem(`has a column beyond the limit of ${MAXIMUM_COLUMNS}`);
  headings.set(heading, headings.size);
  return headings.size - 1;
}

function textOf(cell: unknown, field: string): string {
  if (typeof cell !== "string" || cell.length > MAXIMUM_ROW_LENGTH)
    throw new ListProblem(`needs a text of at most ${MAXIMUM_ROW_LENGTH} characters in ${quotedText(field)}`);
  if (cell.includes("PRIVATE KEY-----")) throw new ListProblem(`has a private key in ${quotedText(field)}`);
  return cleanCell(cell);
}

function badRow(row: number, { message, advice = "Correct the row." }: ListProblem): SwarmkeepError {
  return new SwarmkeepError(`devices[${row}] ${message}`, {
    kind: "usage",
    code: "bad-inventory",
    advice,
    details: { row },
  });
}
