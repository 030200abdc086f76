/** Turns a factory's list into an inventory: for a new batch, or for one that exists. */
import { isDeviceKey } from "../../base/encoding/certified-key.js";
import * as v from "../../base/encoding/schema.js";
import { writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import type { BatchFolder } from "../batch-folder.js";
import type { FormerCa } from "../former-ca/listed-certificates.js";
import { type MovingIn, selectDevices } from "../former-ca/selection.js";
import type { SerialNumbers } from "../serial-file.js";
import { lookupBytes } from "../tls-only-keys.js";
import { type ListOptions, type ListReading, readDeviceList } from "./device-list.js";
import type { ListedDevice } from "./device-table.js";
import { ROLES, type Role, isSameHeading } from "./headings.js";
import { INVENTORY_FILE, type InventoryRow, InventoryWriter } from "./inventory-file.js";
import { hasExpired, subjectLabel } from "./key-cell.js";
import { FORMER_NAME, LABELS, comparable } from "./labels.js";
import { ListProblem, type ListSource } from "./list-source.js";
import { NumbersByValue, PackedKeys, visitKeys } from "./packed.js";

export const NEW_BATCH_ROLES: readonly Role[] = ROLES.filter((role) => role !== "index");
/** Number of rows shown after an import, so that the user notices a wrong column or encoding. */
const EXAMPLES = 3;

export interface ImportedList {
  readonly reading: ListReading;
  /** The rows of the first devices. */
  readonly examples: readonly InventoryRow[];
  /** Content of the inventory file. */
  readonly inventory: Uint8Array;
}

export interface NewList extends ImportedList {
  /** Empty if the list has none. */
  readonly keys: PackedKeys;
  /** Number of devices with RSA or P-384 keys. */
  readonly tlsOnlyKeys: number;
  /** Number of devices whose certificates have ended; always 0 with a former CA. */
  readonly expired: number;
  /** The account of a former CA's list. */
  readonly movingIn: MovingIn | undefined;
}

export interface NewListOptions extends ListOptions {
  /** Selects the devices in good standing, and stores their common names. */
  readonly formerCa?: FormerCa | undefined;
  /** Seconds since 1970. */
  readonly now?: number;
}

/**
 * Reads the list of a new batch.
 * @throws SwarmkeepError `bad-inventory`, `repeated-public-key`, `bad-former-ca`
 */
export async function importInventory(source: ListSource, options: NewListOptions = {}): Promise<NewList> {
  const { formerCa, now = Date.now() / 1000 } = options;
  const [keys, writer, examples] = [new PackedKeys(), new InventoryWriter(), [] as InventoryRow[]];
  let [tlsOnlyKeys, expired] = [0, 0];
  try {
    const shared = { ...options, isCaExport: formerCa !== undefined };
    const selection = formerCa && (await selectDevices(source, NEW_BATCH_ROLES, shared, formerCa, now));
    const reading = await readDeviceList(
      source,
      NEW_BATCH_ROLES,
      { ...shared, admits: selection?.admits ?? options.admits },
      (device) => {
        const { found, row } = device;
        if (found !== undefined) {
          keys.push(found.key);
          tlsOnlyKeys += Number(!isDeviceKey(found.key));
          expired += Number(hasExpired(found, now));
        }
        if (examples.length < EXAMPLES) examples.push(row);
        writer.add(selection ? row.toSpliced(LABELS.length, 0, commonNameOf(device)) : row);
      },
    );
    const kept = reading.kept.map((heading) => (isSameHeading(heading, FORMER_NAME) ? `${heading} (listed)` : heading));
    const inventory = writer.finish(selection ? [FORMER_NAME, ...kept] : kept);
    return { reading, examples, keys, inventory, tlsOnlyKeys, expired, movingIn: selection };
  } catch (error) {
    throw badInventory(source, error);
  }
}

const commonNameOf = ({ found }: ListedDevice): string =>
  found?.subject === undefined ? "" : subjectLabel(found.subject, "name");

export interface MatchedList extends ImportedList {
  readonly matchedBy: "key" | "index" | "order";
}

/**
 * Reads a list for an existing batch. Rows are matched to devices by key or else by an `index` column, in which case
 * devices may be omitted. Otherwise they are matched by order, and every device needs a row.
 * @param registered serial numbers already sent to validators, which the list must not contradict
 * @throws SwarmkeepError `bad-inventory`, `repeated-public-key`, `batch-damaged`
 */
export async function matchInventory(
  batch: BatchFolder,
  registered: SerialNumbers,
  source: ListSource,
  options: ListOptions = {},
): Promise<MatchedList> {
  const { base, count } = batch.facts;
  const positions = new NumbersByValue();
  await visitKeys(batch, (key, position) => positions.claim("key", key, position));
  const [writer, examples] = [new InventoryWriter(), [] as InventoryRow[]];
  /** Out-of-order rows as JSON, buffered by position until the earlier rows are written. */
  const waiting = new Map<number, string>();
  let [written, rows] = [0, 0];
  let matchedBy: MatchedList["matchedBy"] = "order";
  const write = (): void => {
    const row = v.readJson(v.strings, waiting.get(written) ?? "[]", v.unexpected("a row of the list"));
    if (examples.length < EXAMPLES && row.length > 0) examples.push(row);
    writer.add(row);
    waiting.delete(written++);
  };
  const positionOf = ({ found, index }: ListedDevice): number => {
    matchedBy = found !== undefined ? "key" : index !== undefined ? "index" : "order";
    if (found !== undefined) {
      const position = positions.get("key", lookupBytes(found.key));
      if (position !== undefined) return position;
      throw new ListProblem("has a key of no device of this batch", "Choose the batch that was made from this list.");
    }
    if (index === undefined) return rows;
    if (/^\d+$/.test(index) && Number(index) >= base && Number(index) < base + count) return Number(index) - base;
    const advice = "Correct it, or match the rows by their order with --column index=none.";
    throw new ListProblem(
      `has the index ${quotedText(index)}, but the batch has devices ${base} to ${base + count - 1}`,
      advice,
    );
  };
  try {
    const reading = await readDeviceList(source, ROLES, options, (device) => {
      const position = positionOf(device);
      rows++;
      if (position >= count) return;
      if (position < written || waiting.has(position)) throw new ListProblem(`repeats device ${base + position}`);
      expectSerial(device.row[0] ?? "", registered.get(base + position), base + position);
      waiting.set(position, JSON.stringify(device.row));
      while (waiting.has(written)) write();
    });
    if (matchedBy === "order" && rows !== count) {
      throw new ListProblem(
        `it has ${rows} rows for ${count} devices, so it is ambiguous which row is which device`,
        "Give each device a row, in the order of the indexes, or add a column `index` or `key`.",
      );
    }
    for (let left = count - written; left > 0; left--) write();
    return { reading, examples, matchedBy, inventory: writer.finish(reading.kept) };
  } catch (error) {
    throw badInventory(source, error);
  }
}

function expectSerial(listed: string, registered: string | undefined, index: number): void {
  if (listed === "" || registered === undefined || comparable("serial", listed) === comparable("serial", registered))
    return;
  throw new ListProblem(
    `has the serial number ${quotedText(listed)}, but device ${index} is registered with ${quotedText(registered)}`,
    "Correct the list, or the registered number with `swarmkeep fleet serials`.",
  );
}

/** Gives a batch its inventory, or replaces it. The caller holds the folder's lock. */
export function saveInventory(batch: BatchFolder, inventory: Uint8Array): Promise<void> {
  return writeAtomically(batch.file(INVENTORY_FILE), inventory);
}

function badInventory({ path }: ListSource, error: unknown): unknown {
  if (!(error instanceof ListProblem)) return error;
  return new SwarmkeepError(`${path} cannot be read: ${error.message}`, {
    kind: "usage",
    code: "bad-inventory",
    advice:
      error.advice ??
      "Correct the row, or choose other columns, such as --column key=3 or key=none. docs/protocol/device-lists.md lists the accepted forms.",
    details: { path, ...error.details },
  });
}
