/**
 * Relates serial numbers that a spreadsheet turns into each other. It reads digits as a number, and so drops leading
 * zeros, writes long numbers rounded and with an exponent, and takes `12E3` for 12000. Two serial numbers are similar
 * if they share a form. All texts are in the form of `comparable`.
 */

const NUMBER = /^\d+(?:(?:[.,]\d+)?e[+-]?\d{1,3})?$/;
/** Excludes texts such as `01e0`, which are common among hexadecimal serial numbers, and which no spreadsheet writes. */
const WRITTEN = /^(?:(\d+)[.,](\d+)e[+-]?|(\d+)e[+-]|[1-9]\d*e)\d{1,3}$/;
/** Such a number in full, with zeros for its lost digits. Fewer than four zeros would be common in intact ones. */
const PADDED = /^[1-9]\d{14}0{4,100}$/;
/** Spreadsheets keep 15 digits, of which some round the last, and others cut it. */
const KEPT_DIGITS = 14;

const withoutZeros = (serial: string): string => serial.replace(/^0+(?=.)/, "");
const valueOf = (serial: string): number => Number(serial.replace(",", "."));
const rounded = (serial: string, digits: number): string => `~${valueOf(serial).toExponential(digits - 1)}`;

/** Returns the number of significant digits of a listed number that may be rounded; undefined for any other text. */
export function precisionOf(serial: string): number | undefined {
  const parts = WRITTEN.exec(serial);
  if (parts === null) return PADDED.test(serial) ? KEPT_DIGITS : undefined;
  const digits = withoutZeros(parts.slice(1).join("")).length;
  return Math.min(digits || KEPT_DIGITS, KEPT_DIGITS);
}

export function listedForm(serial: string): string {
  const digits = precisionOf(serial);
  return digits === undefined ? `=${withoutZeros(serial)}` : rounded(serial, digits);
}

/** @param precisions the values of `precisionOf` in the list */
export function registeredForms(serial: string, precisions: ReadonlySet<number>): string[] {
  const forms = [`=${withoutZeros(serial)}`];
  if (!NUMBER.test(serial) || !Number.isFinite(valueOf(serial))) return forms;
  if (serial.includes("e")) forms.push(`=${valueOf(serial)}`);
  return [...forms, ...[...precisions].map((digits) => rounded(serial, digits))];
}
