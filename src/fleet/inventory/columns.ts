/** Decides which column of a device list has which "role": public key, serial number, MAC address, name or index. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { quotedText } from "../../base/statements/text.js";
import { hasCertificateSerials } from "../former-ca/export-cells.js";
import { filled, looksLikeMac, noRoles } from "./heading-row.js";
import {
  ROLES,
  type Role,
  cellularColumn,
  certaintyOf,
  isSameHeading,
  mentionsKey,
  namesIdentifier,
  namesNoKey,
  namesOther,
  namesSecret,
} from "./headings.js";
import { bytesIn, keyIn, looksDamaged, looksLikeKey } from "./key-cell.js";
import { type KeyEvidence, isKeyObject, keyEvidenceOf } from "./key-evidence.js";
import { ListProblem, type Row } from "./list-source.js";

/** The user's column choices, each a heading or a 1-based number. `none` assigns no column to that role. */
export interface ColumnChoices extends Partial<Readonly<Record<Role, string>>> {
  /** Columns that are not stored. */
  readonly skip?: readonly string[];
  /** Columns that are stored without a role, also if their heading names a secret. */
  readonly keep?: readonly string[];
}

export const NONE = "none";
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
 * @param isCaExport whether a column of serial numbers may be that of the certificates
 * @throws ListProblem
 */
export function chooseColumns(
  headings: readonly string[],
  rows: readonly Row[],
  wanted: readonly Role[],
  choices: ColumnChoices,
  place: (row: Row) => string,
  isCaExport = false,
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
  const isOfCertificates = (column: number): boolean =>
    isCaExport &&
    roles.key !== undefined &&
    certaintyOf("serial", headings[column] as string) > 0 &&
    hasCertificateSerials(rows, column, roles.key);
  for (const role of wanted.filter((one) => choices[one] === undefined)) {
    const column =
      role === "key"
        ? keyColumn(headings, rows, free(), wanted.length === 1, place)
        : labelColumn(
            role,
            headings,
            rows,
            free().filter((one) => !isOfCertificates(one)),
          );
    if (column !== undefined) taken.add((roles[role] = column));
  }
  if (!wanted.includes("serial")) return { roles, skipped, chosen };
  if (Object.keys(roles).length === 0 && choices.serial === undefined) {
    const isBareList = headings.every((heading) => heading === "") && rows.every(({ cells }) => filled(cells) === 1);
    const freeHeadings = headings.map((heading, column) => (taken.has(column) ? "" : heading));
    const column = isBareList
      ? free().find((one) => rows[0]?.cells[one] && !isKeyObject(rows[0].cells[one]))
      : (cellularColumn(freeHeadings) ?? free().find((one) => namesIdentifier(headings[one] as string)));
    const isUnguided = chosen.length === 0 && wanted.every((role) => choices[role] === undefined);
    if (column !== undefined) taken.add((roles.serial = column));
    else if (isUnguided && rows[0] !== undefined) throw noRoles(place(rows[0]));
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
  return free
    .filter((column) => !namesOther(role, headings[column] as string) && !namesNoKey(headings[column] as string))
    .find((column) => rows.every(({ cells }) => looksLikeMac(cells[column] ?? "")));
}

/** Whether only the content of a column can tell if it has keys. */
export const mayHaveKeys = (heading: string): boolean => !namesNoKey(heading) && !namesOther("key", heading);

/**
 * Selects the key column. Headings take precedence over content. A column of damaged keys is selected too, so that its
 * rows are rejected instead of imported without keys.
 * @param isKeysOnly whether the user has said that the list has keys, so that weaker evidence suffices
 */
function keyColumn(
  headings: readonly string[],
  rows: readonly Row[],
  free: readonly number[],
  isKeysOnly: boolean,
  place: (row: Row) => string,
): number | undefined {
  const headingOf = (column: number): string => headings[column] as string;
  const cellsOf = (column: number): string[] => rows.map(({ cells }) => cells[column] ?? "");
  const evidence = new Map(free.map((column) => [column, keyEvidenceOf(cellsOf(column))]));
  const having = (kind: KeyEvidence, columns: readonly number[]): number[] =>
    columns.filter((column) => evidence.get(column) === kind);
  const isShaped = (column: number): boolean => cellsOf(column).some(looksLikeKey);
  const possible = free.filter((column) => mayHaveKeys(headingOf(column)));
  const named = possible.filter((column) => certaintyOf("key", headingOf(column)) > 0);
  const hasOnlyKeys = (column: number): boolean => cellsOf(column).every((cell) => keyIn(cell) !== undefined);
  const hasKeys = (column: number): boolean =>
    evidence.get(column) === "keys" ||
    (evidence.get(column) === "few keys" &&
      (isKeysOnly || named.includes(column) || mentionsKey(headingOf(column)) || hasOnlyKeys(column)));
  const namedWithKeys = named.filter(hasKeys);
  const unnamed = named.some(isShaped) ? [] : possible.filter(hasKeys);
  // A column with few keys counts as a rival, since it may be the intended one.
  const rivals = possible.filter((column) => unnamed.includes(column) || evidence.get(column) === "few keys");
  expectOneKey(
    headings,
    rows,
    namedWithKeys.length > 0 ? namedWithKeys : unnamed.length > 0 ? rivals : [],
    namedWithKeys.length > 0,
    place,
  );
  const firstShaped = (column: number): number => cellsOf(column).findIndex(looksLikeKey);
  const chosen =
    namedWithKeys[0] ??
    named.find(isShaped) ??
    unnamed.sort((one, other) => firstShaped(one) - firstShaped(other))[0] ??
    named[0] ??
    having("unusable keys", possible)[0] ??
    possible.find((column) => mentionsKey(headingOf(column)) && isShaped(column));
  if (chosen !== undefined) return chosen;
  const choice = (column: number): string =>
    `Choose with \`--inventory FILE --column key=${column + 1}\`, or key=none.`;
  const [doubtful] = having("few keys", possible);
  if (doubtful !== undefined) {
    throw new ListProblem(
      `${columnName(headings, doubtful)} is ambiguous: it has too few values to tell Ed25519 keys from identifiers`,
      choice(doubtful),
    );
  }
  const open = free.filter((column) => !namesSecret(headingOf(column)));
  const labelled = open.filter((column) => !namesNoKey(headingOf(column)));
  if (isKeysOnly) {
    const last =
      having("keys", labelled)[0] ??
      possible.find(isShaped) ??
      possible.find((column) => headingOf(column) === "" && cellsOf(column).some(looksDamaged));
    if (last !== undefined) return last;
  }
  // Only a heading with a role overrides a column that is full of keys, and only if these are points of 32 bytes.
  const proven = having("keys", labelled).filter(
    (column) =>
      hasOnlyKeys(column) &&
      (ROLES.every((role) => certaintyOf(role, headingOf(column)) === 0) ||
        cellsOf(column).some((cell) => isKeyObject(cell) || bytesIn(cell).length !== 32)),
  );
  expectOneKey(headings, rows, proven, false, place);
  if (proven[0] !== undefined) return proven[0];
  const disguised = open.find((column) =>
    labelled.includes(column)
      ? cellsOf(column).some(isKeyObject)
      : evidence.get(column) === "keys" && hasOnlyKeys(column),
  );
  if (disguised === undefined) return undefined;
  throw new ListProblem(
    `${columnName(headings, disguised)} is ambiguous: its values are valid keys, but its heading names something else`,
    choice(disguised),
  );
}

/** A factory may list the same key in several forms, such as a point and a certificate. */
function expectOneKey(
  headings: readonly string[],
  rows: readonly Row[],
  columns: readonly number[],
  areNamed: boolean,
  place: (row: Row) => string,
): void {
  if (columns.length < 2) return;
  const all = rows.map(({ cells }) =>
    columns.flatMap((column) => keyIn(cells[column] ?? "") ?? []).map(({ key }) => bytesToHex(key.bytes)),
  );
  const row = rows[all.findIndex((keys) => new Set(keys).size > 1)];
  if (row === undefined && (!areNamed || all.every(({ length }) => length === 0 || length === columns.length))) return;
  const names = columns.map((column) => columnName(headings, column)).join(" and ");
  throw new ListProblem(
    `${place(row ?? (rows[0] as Row))} has several columns that could be the key, which is ambiguous: ${names}`,
    "Choose one with `--inventory FILE --column key=NUMBER`.",
  );
}
