/** Decides which column of a table has which role. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { quotedText } from "../../../../base/statements/text.js";
import { looksLikeMac } from "./heading-row.js";
import { ROLES, type Role, certaintyOf, isSameHeading, namesNoKey, namesSecret } from "./headings.js";
import { keyIn, looksDamaged, looksLikeKey } from "./key-cell.js";
import { ListProblem, type Row } from "./list-source.js";

/** A user's choices. A column is given by its heading or its number, from 1; `none` leaves a role without one. */
export interface ColumnChoices extends Partial<Readonly<Record<Role, string>>> {
  /** Columns that are not stored. */
  readonly skip?: readonly string[];
  /** Columns that are stored without a role, also if their heading names a secret. */
  readonly keep?: readonly string[];
}

export const NONE = "none";
/** Rows whose keys are verified to choose among columns. */
const KEY_SAMPLE = 32;

export interface Columns {
  /** Positions, from 0. */
  readonly roles: Partial<Readonly<Record<Role, number>>>;
  readonly skipped: readonly number[];
  /** All columns that the user has named. */
  readonly chosen: readonly number[];
}

/** Returns the headings that choices name. */
export function givenHeadings(choices: ColumnChoices): string[] {
  const all = [...ROLES.flatMap((role) => choices[role] ?? []), ...(choices.skip ?? []), ...(choices.keep ?? [])];
  return all.filter((name) => name !== NONE && !/^\d+$/.test(name));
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
  const secret = free().find((column) => namesSecret(headings[column] as string));
  if (secret === undefined || !wanted.includes("serial")) return { roles, skipped, chosen };
  throw new ListProblem(
    `${columnName(headings, secret)} seems to have secrets, and an inventory is not encrypted`,
    `Leave it out with --column skip=${secret + 1}, or store it with --column keep=${secret + 1}.`,
  );
}

function chosenColumn(headings: readonly string[], name: string): number {
  const named = [...headings.keys()].filter((column) => isSameHeading(headings[column] as string, name));
  if (named.length === 1) return named[0] as number;
  if (/^[1-9]\d*$/.test(name) && Number(name) <= headings.length) return Number(name) - 1;
  const all = headings.slice(0, 20).map((_, column) => columnName(headings, column));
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
 * A heading counts before the content, since one hash in 16 is a valid Ed25519 key. A column of damaged keys is chosen too, so
 * that its rows are refused: otherwise the list would pass for one without keys.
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
  // Factories give one key in several forms, such as a point and a certificate.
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
