/**
 * Reads the rows of an xlsx workbook (ECMA-376, part 1, section 18) as the text that a person sees. Packages that do this
 * as a whole hold all cells in memory, and unpack without a limit.
 */
import { posix } from "node:path";

import { ListProblem, MAXIMUM_COLUMNS, MAXIMUM_ROW_LENGTH, type Row, cleanCell } from "./list-source.js";
import { SAVE_AGAIN, type WorkbookParts, type XmlVisitor } from "./workbook-parts.js";

const MAXIMUM_SHEETS = 256;
/** Sheets, relations and formats of a workbook together. */
const MAXIMUM_DEFINITIONS = 200_000;
/** Bytes of the table of strings, which stays in memory. */
const MAXIMUM_STRINGS = 512 << 20;
const STRING_PAGE = 1 << 20;
/** Built-in number formats that are dates or times (section 18.8.30), as codes of the same kind. */
const BUILT_IN: ReadonlyMap<string, string> = new Map([
  ...[14, 15, 16, 17, 22, 27, 28, 29, 30, 31, 36, 57, 58].map((id) => [String(id), "y"] as const),
  ...[18, 19, 20, 21, 45, 47].map((id) => [String(id), "h"] as const),
]);

export interface Sheet {
  readonly name: string;
  readonly isHidden: boolean;
  /** Calls `visit` for each row that has a value, until `pause` returns true. */
  rows(visit: (row: Row) => void, pause: (share: number) => boolean): Promise<void>;
}

interface Workbook {
  readonly strings: SharedStrings;
  /** The code of each style's number format. */
  readonly formats: readonly string[];
  /** Whether day 0 is in 1904, as in old workbooks of the Mac. */
  readonly is1904: boolean;
  /** Characters that cells may still have. A few bytes can refer to a long string, so the unpacked size is no bound. */
  room: number;
}

type Attribute = (name: string) => string | undefined;

export async function sheetsOf(parts: WorkbookParts): Promise<Sheet[]> {
  let definitions = 0;
  const define = (name: string, open: XmlVisitor["open"]): Promise<void> =>
    parts.read(name, {
      open(element, attribute) {
        if (++definitions > MAXIMUM_DEFINITIONS) throw tooMany(`${MAXIMUM_DEFINITIONS} definitions`);
        open(element, attribute);
      },
    });
  const relationsOf = async (part: string): Promise<{ id: string; type: string; path: string }[]> => {
    const found: { id: string; type: string; path: string }[] = [];
    await define(posix.join(posix.dirname(part), "_rels", `${posix.basename(part)}.rels`), (element, attribute) => {
      if (element !== "Relationship") return;
      const path = posix.resolve("/", posix.dirname(part), attribute("Target") ?? "").slice(1);
      found.push({ id: attribute("Id") ?? "", type: posix.basename(attribute("Type") ?? ""), path });
    });
    return found;
  };
  const main = (await relationsOf("")).find(({ type }) => type === "officeDocument")?.path ?? "xl/workbook.xml";
  const relations = await relationsOf(main);
  const partOf = (kind: string): string[] =>
    relations
      .filter(({ type, path }) => type === kind && parts.has(path))
      .slice(0, 1)
      .map(({ path }) => path);

  const workbook = { strings: new SharedStrings(), formats: [] as string[], is1904: false, room: parts.limit };
  const sheets: Sheet[] = [];
  const paths = new Set<string>();
  let listed = 0;
  await define(main, (element, attribute) => {
    if (element === "workbookPr") workbook.is1904 ||= ["1", "true"].includes(attribute("date1904") ?? "");
    if (element !== "sheet") return;
    if (++listed > MAXIMUM_SHEETS) throw tooMany(`${MAXIMUM_SHEETS} sheets`);
    const relation = attribute("id");
    const path = relations.find(({ id, type }) => id === relation && type === "worksheet")?.path;
    // Sheets that share a part would multiply the bytes to unpack.
    if (path === undefined || paths.has(path.toLowerCase())) return;
    paths.add(path.toLowerCase());
    sheets.push({
      name: attribute("name") ?? "",
      isHidden: (attribute("state") ?? "visible") !== "visible",
      rows: (visit, pause) => parts.read(path, { ...rowVisitor(workbook, visit), pause }),
    });
  });
  const codes = new Map(BUILT_IN);
  let section = "";
  for (const path of partOf("styles")) {
    await define(path, (element, attribute) => {
      if (["numFmts", "cellStyleXfs", "cellXfs", "dxfs"].includes(element)) section = element;
      const id = attribute("numFmtId") ?? "";
      if (element === "numFmt" && section === "numFmts") codes.set(id, (attribute("formatCode") ?? "").slice(0, 255));
      if (element === "xf" && section === "cellXfs") workbook.formats.push(codes.get(id) ?? "");
    });
  }
  for (const path of partOf("sharedStrings"))
    await parts.read(
      path,
      textVisitor("si", (text) => workbook.strings.add(text)),
    );
  return sheets;
}

function tooMany(limit: string): ListProblem {
  return new ListProblem(`it has more than ${limit}`, "Save the list as CSV.");
}

/** The workbook's strings as flat bytes, each after its length, which halves the memory of a million rows. */
class SharedStrings {
  readonly #pages: Buffer[] = [];
  /** Offsets, as if the pages were joined. */
  readonly #places: number[] = [];
  #end = 0;

  add(text: string): void {
    const length = Buffer.byteLength(text);
    if (this.#end + 4 + length > this.#pages.length * STRING_PAGE) {
      this.#end = (this.#pages.push(Buffer.alloc(STRING_PAGE)) - 1) * STRING_PAGE;
    }
    if (this.#end + 8 * this.#places.length > MAXIMUM_STRINGS) throw tooMany(`${MAXIMUM_STRINGS} bytes of text`);
    const page = this.#pages.at(-1) as Buffer;
    page.write(text, page.writeUInt32BE(length, this.#end % STRING_PAGE));
    this.#places.push(this.#end);
    this.#end += 4 + length;
  }

  at(number: number): string | undefined {
    const place = this.#places[number];
    if (place === undefined) return undefined;
    const page = this.#pages[Math.floor(place / STRING_PAGE)] as Buffer;
    const from = (place % STRING_PAGE) + 4;
    return page.toString("utf8", from, from + page.readUInt32BE(from - 4));
  }
}

/** Collects the text of each `container`: its values and runs, without hints for pronunciation. */
function textVisitor(container: string, take: (text: string) => void): Required<Omit<XmlVisitor, "pause">> {
  let [collected, isText, isHint] = ["", false, false];
  return {
    open(name) {
      if (name === container) collected = "";
      isHint ||= name === "rPh";
      isText = (name === "t" || name === "v") && !isHint;
    },
    text(text) {
      if (isText) collected += text;
      if (collected.length > MAXIMUM_ROW_LENGTH) throw tooMany(`${MAXIMUM_ROW_LENGTH} characters in a cell`);
    },
    close(name) {
      isText = false;
      if (name === "rPh") isHint = false;
      if (name !== container) return;
      // Characters that XML cannot have are written as _x000D_ (section 22.9.2.19).
      take(collected.replace(/_x([0-9A-F]{4})_/gi, (_, code: string) => String.fromCharCode(Number(`0x${code}`))));
    },
  };
}

function rowVisitor(workbook: Workbook, visit: (row: Row) => void): XmlVisitor {
  let [line, column, length] = [0, -1, 0];
  let cells: string[] = [];
  let cell = { type: "", style: 0, isFormula: false };
  const texts = textVisitor("c", (raw) => {
    const text = cell.type === "s" && raw !== "" ? workbook.strings.at(Number(raw)) : shown(raw, cell, workbook);
    if (text === undefined) throw new ListProblem(`row ${line} refers to a string that the workbook lacks`, SAVE_AGAIN);
    if ((workbook.room -= text.length) < 0) {
      throw new ListProblem(`its cells up to row ${line} have too much text for its size`, "Save the list as CSV.");
    }
    const value = cleanCell(text.replace(/\r\n?/g, "\n"));
    if (value === "") return;
    if (column >= MAXIMUM_COLUMNS) throw new ListProblem(`row ${line} has more than ${MAXIMUM_COLUMNS} columns`);
    length += value.length;
    if (length > MAXIMUM_ROW_LENGTH)
      throw new ListProblem(`row ${line} has more than ${MAXIMUM_ROW_LENGTH} characters`);
    while (cells.length < column) cells.push("");
    cells[column] = value;
  });
  return {
    open(name, attribute) {
      if (name === "row") [line, column, length, cells] = [Number(attribute("r")) || line + 1, -1, 0, []];
      if (name === "f") cell.isFormula = true;
      if (name === "c") {
        column = columnOf(attribute) ?? column + 1;
        cell = { type: attribute("t") ?? "n", style: Number(attribute("s") ?? 0), isFormula: false };
      }
      texts.open(name, attribute);
    },
    text: texts.text,
    close(name) {
      texts.close(name);
      if (name === "row" && cells.length > 0) visit({ line, cells });
    },
  };
}

function columnOf(attribute: Attribute): number | undefined {
  const letters = /^[A-Z]{1,3}/.exec(attribute("r") ?? "")?.[0];
  return letters === undefined
    ? undefined
    : [...letters].reduce((sum, one) => 26 * sum + one.charCodeAt(0) - 64, 0) - 1;
}

function shown(raw: string, cell: { type: string; style: number; isFormula: boolean }, workbook: Workbook): string {
  // Libraries write formulas without their results.
  if (raw === "") return cell.isFormula && cell.type !== "str" ? "#N/A" : "";
  if (cell.type === "b") return raw === "1" ? "TRUE" : "FALSE";
  const number = Number(raw);
  if (cell.type !== "n" || !Number.isFinite(number)) return raw;
  // A spreadsheet keeps 15 digits. The exponent shows that others may be lost.
  if (Math.abs(number) >= 1e15) return number.toExponential().toUpperCase();
  const format = workbook.formats[cell.style] ?? "";
  const [, prefix = "", zeros] = /^((?:"[^"]*"|\\.|-)*)(0+)$/.exec(format) ?? [];
  if (zeros !== undefined && Number.isInteger(number) && number >= 0) {
    return prefix.replace(/"|\\(.)/g, "$1") + String(number).padStart(zeros.length, "0");
  }
  const kinds = format.replace(/"[^"]*"|\\.|\[[^\]]*\]/g, "");
  const isDate = /[yd]/i.test(kinds);
  if (number < 0 || number > 2_900_000 || !(isDate || (/[hs]/i.test(kinds) && number < 1)))
    return String(Number(number.toPrecision(15)));
  const time = new Date(Math.round((number - (workbook.is1904 ? 24_107 : 25_569)) * 86_400) * 1_000).toISOString();
  return isDate ? time.slice(0, Number.isInteger(number) ? 10 : 19) : time.slice(11, 19);
}
