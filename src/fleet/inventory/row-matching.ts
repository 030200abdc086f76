/** Gives each row of a returning list its device (docs/protocol/device-lists.md, section 4). */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import type { BatchFolder } from "../batch-folder.js";
import { AS_TEXT } from "./device-table.js";
import { type Holders, NOBODY, type Registered } from "./label-holders.js";
import { isSameLabel } from "./labels.js";
import type { ListedRow, ReturningList } from "./returning-list.js";

/** The means by which a row finds its device, the strongest first. */
const BY_STRENGTH = ["key", "index", "serial", "mac", "name", "order"] as const;
export type Match = (typeof BY_STRENGTH)[number];

export interface Matching {
  /** For each row, the index of its device; `NOBODY` for a new device. */
  readonly devices: Float64Array;
  /** Returns the position of a device's row. */
  readonly rowOf: (index: number) => number | undefined;
  /** The weakest means that a row has needed. */
  readonly matchedBy: Match;
  /** Whether nothing but its position has identified any row. */
  readonly isByOrderAlone: boolean;
}

const NAME_INDEXES =
  "Add a column `index`, with the device's index in this row; `swarmkeep fleet devices` shows the indexes.";

export const namesIndex = ({ index: text }: ListedRow, index: number): boolean =>
  /^\d+$/.test(text) && Number(text) === index;

/**
 * Matches the rows of a list that adds to a fleet, by their serial numbers alone.
 * @throws SwarmkeepError `similar-serial`, `bad-inventory`
 */
export function matchInFleet(list: ReturningList, holders: Holders, allowsSimilar: boolean): Matching {
  const [rows, newMacs] = [new Map<number, number>(), new Map<number, ListedRow>()];
  for (const [position, index] of holders.serial.entries()) {
    const row = list.row(position);
    if (index === NOBODY) expectIntactSerial(list, holders, position, allowsSimilar);
    const holder = holders.key[position] as number;
    if (list.hasKeys && holder !== index) {
      const problem = index === NOBODY ? `the key of device ${holder}` : "another key than at its registration";
      const advice = "Correct the list. `swarmkeep fleet replace` gives a registered device a new key.";
      throw badRow(list, row, `lists ${quotedText(row.cells[0] ?? "")} with ${problem}`, advice);
    }
    if (index !== NOBODY) rows.set(index, position);
    // The new rows become one batch, in which MAC addresses are unique.
    const mac = index === NOBODY ? list.withLabel("mac", row.cells[1]) : undefined;
    if (mac === undefined) continue;
    const other = newMacs.get(mac);
    if (other !== undefined) {
      const advice = "Correct one of them. If these values do not identify devices, use --column mac=none.";
      throw badRow(list, row, `has the same MAC address as ${other.place}: ${quotedText(row.cells[1] ?? "")}`, advice);
    }
    newMacs.set(mac, row);
  }
  return { devices: holders.serial, rowOf: (index) => rows.get(index), matchedBy: "serial", isByOrderAlone: false };
}

/**
 * Matches the rows of a list that replaces a batch's inventory, so that each row has a device.
 * @throws SwarmkeepError `similar-serial`, `bad-inventory`
 */
export function matchInBatch(
  list: ReturningList,
  holders: Holders,
  { target, serials }: Registered & { readonly target: BatchFolder },
  allowsSimilar: boolean,
): Matching {
  const { base, count } = target.facts;
  const [devices, rows] = [new Float64Array(list.length).fill(NOBODY), new Int32Array(count).fill(NOBODY)];
  const isOwn = (index: number): boolean => index >= base && index < base + count;
  let weakest = 0;
  const assign = (position: number, index: number, match: Match): void => {
    const [row, sent] = [list.row(position), serials.get(index)];
    if (rows[index - base] !== NOBODY) throw badRow(list, row, `repeats device ${index}`, "Give each device one row.");
    if (row.cells[0] && sent !== undefined && !isSameLabel("serial", row.cells[0], sent)) {
      const problem = `has the serial number ${quotedText(row.cells[0])}, but device ${index} is registered with ${quotedText(sent)}`;
      throw badRow(list, row, problem, "Correct the list, or the registered number with `swarmkeep fleet serials`.");
    }
    [devices[position], rows[index - base], weakest] = [index, position, Math.max(weakest, BY_STRENGTH.indexOf(match))];
  };
  for (const [position, holder] of holders.serial.entries()) {
    const row = list.row(position);
    const isNamed = list.hasKeys || row.index !== "";
    // A row that names its device may correct the serial number.
    if (holder === NOBODY && (!isNamed || row.isRounded)) expectIntactSerial(list, holders, position, allowsSimilar);
    if (list.hasKeys) assign(position, holderOfKey(list, holders, position), "key");
    else if (isNamed) assign(position, indexIn(list, row, target), "index");
    else if (isOwn(holder)) assign(position, holder, "serial");
    else if (holder !== NOBODY && holders.hasSerials) {
      const problem = `has the serial number ${quotedText(row.cells[0] ?? "")} of device ${holder}, which is in another batch`;
      const advice =
        "Give only this batch's rows, or name this row's device in a column `index`. `swarmkeep fleet add ... --update` corrects all batches of its fleet, except for serial numbers.";
      throw badRow(list, row, problem, advice);
    }
  }
  for (const label of ["mac", "name"] as const) {
    for (const [position, holder] of holders[label].entries()) {
      const isOpen = devices[position] === NOBODY && isOwn(holder) && rows[holder - base] === NOBODY;
      if (isOpen && !(label === "name" && list.repeatsName(position))) assign(position, holder, label);
    }
  }
  const isByOrderAlone = devices.every((index) => index === NOBODY);
  if (devices.includes(NOBODY)) {
    expectOrder(list, devices, target);
    for (const [position, index] of devices.entries()) if (index === NOBODY) assign(position, base + position, "order");
  }
  const rowOf = (index: number): number | undefined =>
    isOwn(index) && rows[index - base] !== NOBODY ? rows[index - base] : undefined;
  return { devices, rowOf, matchedBy: BY_STRENGTH[weakest] as Match, isByOrderAlone };
}

function holderOfKey(list: ReturningList, { key }: Holders, position: number): number {
  if (key[position] !== NOBODY) return key[position] as number;
  const advice = "Choose the batch that was made from this list.";
  throw badRow(list, list.row(position), "has a key of no device of this batch", advice);
}

function indexIn(list: ReturningList, row: ListedRow, { facts: { base, count } }: BatchFolder): number {
  const index = Number(row.index);
  if (namesIndex(row, index) && index >= base && index < base + count) return index;
  const problem = `has the index ${quotedText(row.index)}, but the batch has devices ${base} to ${base + count - 1}`;
  throw badRow(list, row, problem, "Correct it, or ignore the column with --column index=none.");
}

/** A position identifies a device only in a complete list, in which every recognised row stands at its own position. */
function expectOrder(list: ReturningList, devices: Float64Array, { facts: { base, count } }: BatchFolder): void {
  const moved = devices.findIndex((index, position) => index !== NOBODY && index !== base + position);
  if (list.length === count && moved === -1) return;
  const reason =
    list.length === count
      ? `${list.row(moved).place} shows that the list is not in the order of the indexes`
      : `it has ${list.length} rows for ${count} devices`;
  const unknown = list.row(devices.indexOf(NOBODY));
  throw badRow(list, unknown, `has no known label, and ${reason}, so its device is ambiguous`, NAME_INDEXES);
}

/** Refuses an unknown serial number that a spreadsheet seems to have made. */
function expectIntactSerial(list: ReturningList, { similar }: Holders, position: number, allowsSimilar: boolean): void {
  const row = list.row(position);
  const serial = row.cells[0] ?? "";
  const lacking = similar.get(list.firstAlike(serial) ?? NOBODY);
  if (lacking !== undefined && !allowsSimilar) {
    const option = list.path === undefined ? "allowSimilarSerials" : "--allow-similar-serials";
    throw new SwarmkeepError(
      `${list.placeOf(row)} has the new serial number ${quotedText(serial)}, and the list lacks ${quotedText(lacking.serial)} of device ${lacking.index}: a spreadsheet may have read it as a number`,
      {
        kind: "usage",
        code: "similar-serial",
        advice: `${AS_TEXT} If the serial number is right, ${option} accepts it.`,
        details: { path: list.path, listed: serial, registered: lacking.serial, index: lacking.index },
      },
    );
  }
  if (row.isRounded && (lacking === undefined || list.withLabel("serial", serial) !== position))
    throw badRow(list, row, `has ${quotedText(serial)}, which a spreadsheet converted to a number`, AS_TEXT);
}

function badRow(list: ReturningList, row: ListedRow, problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(`${list.placeOf(row)} ${problem}`, {
    kind: "usage",
    code: "bad-inventory",
    advice,
    details: { path: list.path },
  });
}
