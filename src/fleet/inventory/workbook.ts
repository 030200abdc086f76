/**
 * Reads the rows of an xlsx workbook (ECMA-376, part 1, section 18) as the text that a person sees. Packages that do
 * this as a whole hold all cells in memory, and unpack without a limit.
 */
import { posix } from "node:path";

import { BUILT_IN_FORMATS, shownText } from "./cell-text.js";
import { ListProblem, MAXIMUM_COLUMNS, MAXIMUM_ROW_LENGTH, type Row, cleanCell } from "./list-source.js";
import { columnOfLetters, mergedCellFiller } from "./merged-cells.js";
import { SAVE_AGAIN, type WorkbookParts, type XmlVisitor } from "./workbook-parts.js";

const MAXIMUM_SHEETS = 256;
/** Maximum total number of sheets, relations and formats in a workbook. */
const MAXIMUM_DEFINITIONS = 200_000;
/** Maximum size in bytes of the shared string table, which stays in memory. */
const MAXIMUM_STRINGS = 512 << 20;
const STRING_PAGE = 1 << 20;

export interface Sheet {
  readonly name: string;
  readonly isHidden: boolean;
  /** Returns the first rows that have a value, without regard to merged cells. */
  firstRows(count: number): Promise<Row[]>;
  /** Calls `visit` for each row that has a value. */
  rows(visit: (row: Row) => void, onProgress?: (share: number) => void): Promise<void>;
}

interface Workbook {
  readonly strings: SharedStrings;
  /** The code of each style's number format. */
  readonly formats: readonly string[];
  /** Whether day 0 is in 1904, as in old workbooks of the Mac. */
  readonly is1904: boolean;
  /**
   * Remaining budget of cell characters. A few bytes can refer to a long shared string, so the file size is no bound.
   */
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
      ...rowReaders(parts, path, workbook),
    });
  });
  const codes = new Map(BUILT_IN_FORMATS);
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

function rowReaders(parts: WorkbookParts, path: string, workbook: Workbook): Pick<Sheet, "firstRows" | "rows"> {
  return {
    async firstRows(count) {
      const rows: Row[] = [];
      await parts.read(path, { ...rowVisitor(workbook, (row) => rows.push(row)), pause: () => rows.length >= count });
      return rows.slice(0, count);
    },
    async rows(visit, onProgress) {
      const filled = await mergedCellFiller(parts, path, (characters, line) => countText(workbook, characters, line));
      const pause = (share: number): boolean => {
        onProgress?.(share);
        return false;
      };
      await parts.read(path, { ...rowVisitor(workbook, (row) => visit(filled(row))), pause });
    },
  };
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
  let cell = { type: "", format: "", isFormula: false };
  const texts = textVisitor("c", (raw) => {
    const text =
      cell.type === "s" && raw !== "" ? workbook.strings.at(Number(raw)) : shownText(raw, cell, workbook.is1904);
    if (text === undefined) throw new ListProblem(`row ${line} refers to a string that the workbook lacks`, SAVE_AGAIN);
    countText(workbook, text.length, line);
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
        cell = {
          type: attribute("t") ?? "n",
          format: workbook.formats[Number(attribute("s") ?? 0)] ?? "",
          isFormula: false,
        };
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
  return letters === undefined ? undefined : columnOfLetters(letters);
}

function countText(workbook: Workbook, characters: number, line: number): void {
  if ((workbook.room -= characters) >= 0) return;
  throw new ListProblem(`its cells up to row ${line} have too much text for its size`, "Save the list as CSV.");
}
