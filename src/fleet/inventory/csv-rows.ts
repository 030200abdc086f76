/** Reads the rows of CSV, whose dialect is found by trying each on the beginning of the text. */
import { CsvError, Parser } from "./csv.js";
import { ListProblem, MAXIMUM_ROW_LENGTH, type Row, cleanCell } from "./list-source.js";
import { countOf } from "./list-text.js";

export interface Dialect {
  readonly delimiter: string;
  readonly quote: string;
}

/** The dialects to try, in order of preference. */
const DIALECTS: readonly Dialect[] = ['"', "'"].flatMap((quote) =>
  [...",;\t|"].map((delimiter) => ({ delimiter, quote })),
);
/** Excel's way to name the separator. */
const SEPARATOR_LINE = /^"?sep=(.)"?[,;\t]*\n/i;
const CODE_FENCE = /^```\w*$/;
/** Stands for a line break within a PEM block, so that a block is one cell with and without quotation marks. */
const FOLD = "\v";
const BLOCK = /-----BEGIN [A-Z0-9 #]+-----[A-Za-z0-9+/=\s]*-----END [A-Z0-9 #]+-----/g;

/** Scores how well parsed rows match the expected list. Scores are compared lexicographically. */
export type RowRating = (rows: readonly Row[]) => readonly number[];

/** Returns the dialect whose rows score best. Ties go to the most consistent number of columns. */
export async function detectDialect(head: string, rate: RowRating): Promise<Dialect> {
  const named = SEPARATOR_LINE.exec(head)?.[1];
  if (named !== undefined) return { delimiter: named, quote: '"' };
  let best = { dialect: DIALECTS[0] as Dialect, rating: [] as readonly number[] };
  for (const dialect of DIALECTS) {
    const rows: Row[] = [];
    // The sample may end within a cell, so ignore parse errors. Real ones are reported when the whole text is read.
    await readCsvRows([head], dialect, (row) => rows.push(row)).catch((error: unknown) => {
      if (!(error instanceof ListProblem)) throw error;
    });
    if (dialect.quote === "'" && !/^'|[,;\t|]'/m.test(head)) break;
    const width = rows[rows.length >> 1]?.cells.length ?? 0;
    const even = width > 1 && dialect.quote === '"' ? rows.filter(({ cells }) => cells.length === width).length : 0;
    const rating = [...rate(rows), 2 * even > rows.length ? even : 0];
    const differs = rating.findIndex((value, i) => value !== best.rating[i]);
    if (differs !== -1 && (rating[differs] as number) > (best.rating[differs] ?? -1)) best = { dialect, rating };
  }
  return best.dialect;
}

type Texts = AsyncIterable<string> | Iterable<string>;

/** Calls `visit` for each row that has a value. @param texts with LF as the line end */
export async function readCsvRows(texts: Texts, dialect: Dialect, visit: (row: Row) => void): Promise<void> {
  for await (const step of stepsOfCsv(texts, dialect, visit)) void step;
}

/** Works like `readCsvRows`, and pauses after each piece of text. */
export async function* stepsOfCsv(texts: Texts, dialect: Dialect, visit: (row: Row) => void): AsyncGenerator<void> {
  let line = 1;
  const parser = new Parser({
    ...dialect,
    escape: dialect.quote,
    record_delimiter: "\n",
    relax_column_count: true,
    relax_quotes: true,
    ltrim: true,
    max_record_size: MAXIMUM_ROW_LENGTH,
    on_record(record: string[]) {
      const row = { line, cells: record.map(cellOf) };
      for (const cell of record) line += countOf("\n", cell) + countOf(FOLD, cell);
      line++;
      const [first = ""] = row.cells;
      const isMark = (row.line === 1 && /^sep=.?$/i.test(first)) || (record.length === 1 && CODE_FENCE.test(first));
      if (!isMark && row.cells.some((cell) => cell !== "")) visit(row);
      return null;
    },
  });
  // Errors are handled in the callbacks of `write` and `end`.
  parser.on("error", () => undefined);
  const feed = (text?: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const done = (error?: Error | null): void => (error ? reject(error) : resolve());
      if (text === undefined) parser.end(done);
      else parser.write(text, done);
    });
  try {
    let unended = 0;
    for await (const text of withFoldedBlocks(texts)) {
      // Limit the line length here, because the parser's own limit does not count separators.
      unended = text.includes("\n") ? 0 : unended + text.length;
      if (unended > 2 * MAXIMUM_ROW_LENGTH)
        throw new ListProblem(`line ${line} has more than ${MAXIMUM_ROW_LENGTH} characters`);
      yield await feed(text);
    }
    yield await feed();
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const length = error.code === "CSV_MAX_RECORD_SIZE" ? `has more than ${MAXIMUM_ROW_LENGTH} characters, or ` : "";
    throw new ListProblem(`line ${line} ${length}has a quotation mark that is not closed`);
  }
}

export function cellOf(text: string): string {
  // Unwrap ="0123", which spreadsheets use for digits as text, and quotes that the parser leaves if a space follows.
  const enclosed = /^="([^"]*)"\s*$|^"([^"]*)"\s+$/.exec(text);
  return cleanCell((enclosed?.[1] ?? enclosed?.[2] ?? text).replaceAll(FOLD, "\n"));
}

async function* withFoldedBlocks(texts: Texts): AsyncGenerator<string> {
  const fold = (text: string): string => text.replace(BLOCK, (block) => block.replaceAll("\n", FOLD));
  let held = "";
  for await (const piece of texts) {
    const text = fold(held + piece);
    // Hold back the tail: a PEM block or its BEGIN line may continue in the next chunk.
    const open = text.lastIndexOf("-----BEGIN ");
    const end = Math.max(0, open !== -1 && text.length - open < MAXIMUM_ROW_LENGTH / 4 ? open : text.length - 16);
    // Halves of a surrogate pair stay together.
    const cut = /[\udc00-\udfff]/.test(text[end] ?? "") ? end - 1 : end;
    held = text.slice(cut);
    yield text.slice(0, cut);
  }
  yield held;
}
