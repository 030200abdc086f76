/** Finds the registered devices that have the keys and labels of a returning list, in one reading of their batches. */
import type { SwarmkeepError } from "../../base/runtime/errors.js";
import type { BatchFolder } from "../batch-folder.js";
import type { SerialNumbers } from "../serial-file.js";
import { LABELS, type Label } from "./labels.js";
import { visitKeys } from "./packed.js";
import type { ReturningList } from "./returning-list.js";
import { type StoredRow, visitRows } from "./stored-rows.js";

/** The devices with which a list is compared. */
export interface Registered {
  /** The batches of a fleet, the earliest first. */
  readonly batches: readonly BatchFolder[];
  /** The serial numbers that were sent to validators, which take precedence over the inventory's. */
  readonly serials: SerialNumbers;
  /** One of `batches`, whose whole inventory the list replaces. Without it, the list adds to the fleet. */
  readonly target?: BatchFolder | undefined;
  /** Makes the rows of a damaged inventory count as empty. */
  readonly onDamage?: ((error: SwarmkeepError) => void) | undefined;
}

export const NOBODY = -1;
const SEVERAL = -2;

/**
 * For each row, the index of the device that has its key or label. Beside a target batch, other batches count only for
 * serial numbers. Of several devices with a serial number, that of the target batch counts, or else the newest, which
 * has succeeded the others.
 */
export interface Holders extends Readonly<Record<"key" | Label, Float64Array>> {
  /** By `firstAlike` of a row: a device that the list lacks, and whose serial number resembles that row's. */
  readonly similar: Map<number, { readonly index: number; readonly serial: string }>;
  /** The target batch, and those in which a device has a label of the list. */
  readonly affected: Set<BatchFolder>;
  /** Whether any device that can get a row has a serial number. */
  hasSerials: boolean;
}

/** @throws SwarmkeepError `inventory-damaged`, `batch-damaged` */
export async function findHolders(list: ReturningList, registered: Registered): Promise<Holders> {
  const { batches, target } = registered;
  const table = (): Float64Array => new Float64Array(list.length).fill(NOBODY);
  const affected = new Set(target === undefined ? [] : [target]);
  const holders: Holders = {
    key: table(),
    serial: table(),
    mac: table(),
    name: table(),
    similar: new Map(),
    affected,
    hasSerials: false,
  };
  for (const batch of [...batches.filter((one) => one !== target), ...affected]) {
    const takesRows = target === undefined || batch === target;
    if (takesRows && list.hasKeys) {
      await visitKeys(batch, (key, at) => {
        const position = list.withKey(key);
        if (position !== undefined) holders.key[position] = batch.facts.base + at;
      });
    }
    await visitDevices(registered, batch, ({ index, cells }) => {
      holders.hasSerials ||= takesRows && Boolean(cells[0]);
      for (const [column, label] of LABELS.entries()) {
        const text = cells[column] ?? "";
        const position = list.withLabel(label, text);
        if (position !== undefined) {
          affected.add(batch);
          if (label === "serial") holders.serial[position] = index;
          else if (takesRows) holders[label][position] = holders[label][position] === NOBODY ? index : SEVERAL;
        } else if (label === "serial" && takesRows) {
          for (const alike of list.similarTo(text)) holders.similar.set(alike, { index, serial: text });
        }
      }
    });
  }
  return holders;
}

/** Works like `visitRows`, with the serial numbers that apply. */
export function visitDevices(
  { serials, onDamage }: Registered,
  batch: BatchFolder,
  visit: (row: StoredRow) => void,
): Promise<void> {
  const withSerial = (row: StoredRow): void => {
    const serial = serials.get(row.index);
    visit(serial === undefined ? row : { ...row, cells: [serial, ...row.cells.slice(1)] });
  };
  return visitRows(batch, withSerial, onDamage);
}
