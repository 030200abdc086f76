/** Turns the stored value of a workbook's cell into the text that a spreadsheet program shows. */
import { NO_RESULT } from "./list-source.js";
import { formatNumber } from "./zip-xml.js";

/** Number formats that a workbook uses without defining them (ECMA-376, part 1, section 18.8.30). */
export const BUILT_IN_FORMATS: ReadonlyMap<string, string> = new Map([
  ...Object.entries({ 1: "0", 2: "0.00", 3: "#,##0", 4: "#,##0.00", 9: "0%", 10: "0.00%", 12: "# ?/?", 13: "# ??/??" }),
  ...[37, 38].map((id) => [String(id), "#,##0;(#,##0)"] as const),
  ...[39, 40].map((id) => [String(id), "#,##0.00;(#,##0.00)"] as const),
  ["46", "[h]:mm:ss"],
  // Dates and times become ISO 8601, so only the kind of these formats matters.
  ...[14, 15, 16, 17, 22, 27, 28, 29, 30, 31, 36, 57, 58].map((id) => [String(id), "y"] as const),
  ...[18, 19, 20, 21, 45, 47].map((id) => [String(id), "h"] as const),
]);

export interface CellKind {
  readonly type: string;
  /** The code of the cell's number format; empty for the general one. */
  readonly format: string;
  readonly isFormula: boolean;
}

/** @param is1904 whether day 0 is in 1904, as in old workbooks of the Mac */
export function shownText(raw: string, { type, format, isFormula }: CellKind, is1904: boolean): string {
  // Libraries that generate workbooks store formulas without computed results.
  if (raw === "") return isFormula && type !== "str" ? NO_RESULT : "";
  if (type === "b") return raw === "1" ? "TRUE" : "FALSE";
  const number = Number(raw);
  if (type !== "n" || !Number.isFinite(number)) return raw;
  // Spreadsheets keep only 15 digits. Return exponent notation, which the table reader rejects as a rounded value.
  if (Math.abs(number) >= 1e15) return number.toExponential().toUpperCase();
  const plain = String(Number(number.toPrecision(15)));
  const symbols = format.replace(/"[^"]*"|[\\_*].|\[[^\]]*\]/g, "");
  // These formats would round a long number, such as an IMEI, although the file has all its digits.
  if (/^(general|@)?$/i.test(format) || /e[+-]/i.test(symbols)) return plain;
  const isDate = /[yd]/i.test(symbols);
  const isTime = /[hs]/i.test(symbols) && !/\[[hms]+\]/i.test(format);
  // `General` also rounds when combined with text, as in `"SN-"General`, so replace it for integers.
  const exact = Number.isInteger(number)
    ? format.replace(/("[^"]*")|general/gi, (_, text?: string) => text ?? "0")
    : format;
  if (!isDate && !isTime) return formatNumber(exact, number, { throws: false, invalid: plain, nbsp: false });
  if (number < 0 || number > 2_900_000) return plain;
  const time = new Date(Math.round((number - (is1904 ? 24_107 : 25_569)) * 86_400) * 1_000).toISOString();
  return isDate ? time.slice(0, Number.isInteger(number) ? 10 : 19) : time.slice(11, 19);
}
