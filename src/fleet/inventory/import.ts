/** Turns a factory's list into the inventory of a new batch. */
import { isDeviceKey } from "../../base/encoding/certified-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { FormerCa } from "../former-ca/listed-certificates.js";
import { type MovingIn, selectDevices } from "../former-ca/selection.js";
import { type ListOptions, type ListReading, labelHeadingsOf, readDeviceList } from "./device-list.js";
import type { ListedDevice } from "./device-table.js";
import { ROLES, type Role, isSameHeading } from "./headings.js";
import { type InventoryRow, InventoryWriter } from "./inventory-file.js";
import { hasExpired, subjectLabel } from "./key-cell.js";
import { FORMER_NAME, LABELS } from "./labels.js";
import { ListProblem, type ListSource } from "./list-source.js";
import { PackedKeys } from "./packed.js";

export const NEW_BATCH_ROLES: readonly Role[] = ROLES.filter((role) => role !== "index");
/** Number of rows shown after an import, so that the user notices a wrong column or encoding. */
export const EXAMPLES = 3;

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
    const kept = storedHeadings(reading);
    const inventory = writer.finish(selection ? [FORMER_NAME, ...kept] : kept, labelHeadingsOf(reading));
    return { reading, examples, keys, inventory, tlsOnlyKeys, expired, movingIn: selection };
  } catch (error) {
    throw badInventory(source, error);
  }
}

/** Returns the headings under which a list's further columns are stored. Only a former CA supplies former names. */
export const storedHeadings = ({ kept }: ListReading): string[] =>
  kept.map((heading) => (isSameHeading(heading, FORMER_NAME) ? `${heading} (listed)` : heading));

const commonNameOf = ({ found }: ListedDevice): string =>
  found?.subject === undefined ? "" : subjectLabel(found.subject, "name");

export function badInventory({ path }: ListSource, error: unknown): unknown {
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
