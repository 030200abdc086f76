/** Decides which column of a device list has which "role": public key, serial number, MAC address, name or index. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { quotedText } from "../../base/statements/text.js";
import { filled, looksLikeMac } from "./heading-row.js";
import { ROLES, type Role, cellularColumn, certaintyOf, isSameHeading, namesNoKey, namesSecret } from "./headings.js";
import { keyIn, looksDamaged, looksLikeKey } from "./key-cell.js";
import { ListProblem, type Row } from "./list-source.js";

/** The user's column choices, each a heading or a 1-based number. `none` assigns no column to that role. */
export interface ColumnChoices extends Partial<Readonly<Record<Role, string>>> {
  /** Columns that are not stored. */
  readonly skip?: readonly string[];
  /** Columns that are stored without a role, also if their heading names a secret. */
  readonly keep?: readonly string[];
}

export const NONE = "none";
/** Number of rows whose keys are parsed to identify the key column. */
const KEY_SAMPLE = 32;
/** Maximum number of columns named in a message. */
const NAMED_COLUMNS = 20;

export interface Columns {
  /** The 0-based column of each role. */
  readonly roles: Partial<Readonly<Record<Role, number>>>;
  readonly skipped: readonly number[];
  /** All columns that the user has named. */
  readonly chosen: readonly number[];
}

/** Returns the headings that the user has named. */
export function givenHeadings(choices: ColumnChoices): string[] {
  const all = [...ROLES.flatMap((role) => choices[role] ?? []), ...(choices.skip ?? []), ...(choices.keep ?? [])];
  return all.filter((name) => name !== NONE && !/^\d+$/.test(name));
}

/**
 * Returns the 0-based position of the serial number, MAC address or name column, if the user chose one by its number.
 */
export function numberedLabel({ serial, mac, name }: ColumnChoices): number | undefined {
  const number = [serial, mac, name].find((choice) => /^[1-9]\d*$/.test(choice ?? ""));
  return number === undefined ? undefined : Number(number) - 1;
}

export function columnName(headings: readonly string[], column: number): string {
  const heading = headings[column] ?? "";
  return `column ${column + 1}${heading === "" ? "" : ` ${quotedText(heading)}`}`;
}

/**
 * @param headings empty texts if the table has none
 * @param rows the first devices, none longer than `headings`
 * @param wanted the roles to assign
 * @throws ListProblem
 */
export function chooseColumns(
  headings: readonly string[],
  rows: readonly Row[],
  wanted: readonly Role[],
  choices: ColumnChoices,
  place: (row: Row) => string,
): Columns {
  const taken = new Set<number>();
  const take = (name: string): number => {
    const column = chosenColumn(headings, name);
    if (taken.has(column))
      throw new ListProblem(`${columnName(headings, column)} is chosen twice`, "Give each column one role.");
    taken.add(column);
    return column;
  };
  const skipped = (choices.skip ?? []).map(take);
  choices.keep?.forEach(take);
  const roles: Partial<Record<Role, number>> = {};
  for (const role of wanted) {
    const name = choices[role];
    if (name !== undefined && name !== NONE) roles[role] = take(name);
  }
  const chosen = [...taken];
  const free = (): number[] => [...headings.keys()].filter((column) => !taken.has(column));
  for (const role of wanted.filter((one) => choices[one] === undefined)) {
    const column =
      role === "key" ? keyColumn(headings, rows, free(), place) : labelColumn(role, headings, rows, free());
    if (column !== undefined) taken.add((roles[role] = column));
  }
  if (!wanted.includes("serial")) return { roles, skipped, chosen };
  if (Object.keys(roles).length === 0 && choices.serial === undefined) {
    const isBareList = headings.every((heading) => heading === "") && rows.every(({ cells }) => filled(cells) === 1);
    const freeHeadings = headings.map((heading, column) => (taken.has(column) ? "" : heading));
    const column = isBareList ? free().find((one) => rows[0]?.cells[one]) : cellularColumn(freeHeadings);
    if (column !== undefined) taken.add((roles.serial = column));
  }
  const secrets = free()
    .filter((column) => namesSecret(headings[column] as string))
    .slice(0, NAMED_COLUMNS);
  if (secrets.length === 0) return { roles, skipped, chosen };
  const options = (choice: string): string => secrets.map((column) => `--column ${choice}=${column + 1}`).join(" ");
  const [seem, them] = secrets.length === 1 ? ["seems", "it"] : ["seem", "them"];
  throw new ListProblem(
    `${secrets.map((column) => columnName(headings, column)).join(" and ")} ${seem} to have secrets, and an inventory is not encrypted`,
    `Leave ${them} out with ${options("skip")}, or store ${them} with ${options("keep")}.`,
  );
}

function chosenColumn(headings: readonly string[], name: string): number {
  const named = [...headings.keys()].filter((column) => isSameHeading(headings[column] as string, name));
  if (named.length === 1) return named[0] as number;
  if (/^[1-9]\d*$/.test(name) && Number(name) <= headings.length) return Number(name) - 1;
  const all = headings.slice(0, NAMED_COLUMNS).map((_, column) => columnName(headings, column));
  throw new ListProblem(
    `it has ${named.length === 0 ? "no column" : "several columns"} ${quotedText(name)}; its columns are: ${all.join(", ")}`,
    "Give a heading or a number: --column serial=2.",
  );
}

function labelColumn(
  role: Role,
  headings: readonly string[],
  rows: readonly Row[],
  free: readonly number[],
): number | undefined {
  const certainties = free.map((column) => certaintyOf(role, headings[column] as string));
  const best = Math.max(0, ...certainties);
  if (best > 0) return free[certainties.indexOf(best)];
  if (role !== "mac" || rows.length === 0) return undefined;
  return free.find((column) => rows.every(({ cells }) => looksLikeMac(cells[column] ?? "")));
}

/**
 * Selects the key column. Headings take precedence over content, since one hash in 16 is a valid Ed25519 key. A column
 * of damaged keys is selected too, so that its rows are rejected instead of imported without keys.
 */
function keyColumn(
  headings: readonly string[],
  rows: readonly Row[],
  free: readonly number[],
  place: (row: Row) => string,
): number | undefined {
  const possible = free.filter((column) => !namesNoKey(headings[column] as string));
  const named = possible.filter((column) => certaintyOf("key", headings[column] as string) > 0);
  const shaped = (column: number): Row[] => rows.filter(({ cells }) => looksLikeKey(cells[column] ?? ""));
  const hasKeys = (column: number): boolean =>
    shaped(column)
      .slice(0, KEY_SAMPLE)
      .some(({ cells }) => keyIn(cells[column] as string) !== undefined);
  const namedWithKeys = named.filter(hasKeys);
  const valid = namedWithKeys.length > 0 ? namedWithKeys : possible.filter(hasKeys);
  const keysOf = ({ cells }: Row): string[] =>
    valid.flatMap((column) => keyIn(cells[column] ?? "") ?? []).map(({ key }) => bytesToHex(key.bytes));
  const all = valid.length > 1 ? rows.map(keysOf) : [];
  const row = rows[all.findIndex((keys) => new Set(keys).size > 1)];
  // A factory may list the same key in several forms, such as a point and a certificate.
  const isOneKey = all.every((keys) => keys.length === 0 || keys.length === valid.length);
  if (row !== undefined || (namedWithKeys.length > 1 && !isOneKey)) {
    const names = valid.map((column) => columnName(headings, column)).join(" and ");
    throw new ListProblem(
      `${place(row ?? (rows[0] as Row))} has several columns that could be the key, which is ambiguous: ${names}`,
      "Choose one with `--inventory FILE --column key=NUMBER`.",
    );
  }
  const byFirstKey = (column: number): number => shaped(column)[0]?.line ?? Infinity;
  const chosen =
    namedWithKeys[0] ??
    named.find((column) => shaped(column).length > 0) ??
    valid.sort((one, other) => byFirstKey(one) - byFirstKey(other))[0] ??
    named[0] ??
    possible.find((column) => shaped(column).length > 0) ??
    possible.find((column) => headings[column] === "" && rows.some(({ cells }) => looksDamaged(cells[column] ?? "")));
  if (chosen !== undefined) return chosen;
  const disguised = free.find(
    (column) =>
      !namesSecret(headings[column] as string) &&
      rows.length > 0 &&
      rows.every(({ cells }) => keyIn(cells[column] ?? "") !== undefined),
  );
  if (disguised === undefined) return undefined;
  throw new ListProblem(
    `${columnName(headings, disguised)} is ambiguous: its values are valid keys, but its heading names something else`,
    `Choose with \`--inventory FILE --column key=${disguised + 1}\`, or key=none.`,
  );
}
