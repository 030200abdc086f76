/**
 * Derives the common names of a fleet's devices from a pattern and the inventory, and checks them as validators will.
 */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { commonNameUntil } from "../ca/core/names/common-name.js";
import { COMMON_NAMES } from "../ca/core/names/device-page.js";
import type { RightsBesideHosts } from "../ca/core/names/name-grants.js";
import { certaintyOf, isSameHeading } from "./inventory/headings.js";
import { type BatchSelection, type InventoryDevice, openInventory } from "./inventory/inventory.js";
import { LABELS } from "./inventory/labels.js";
import type { IsRevoked } from "./revocation.js";
import { storedSerials } from "./serial-file.js";

function badNames(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the common names cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-common-name",
    advice:
      "Choose a column or a pattern that gives each device a name of its own, or correct the inventory with `swarmkeep fleet inventory`.",
  });
}

function cellOf(device: InventoryDevice, heading: string): string {
  if (heading === "index") return String(device.index);
  const headings = Object.keys(device.columns);
  const column = headings.find((one) => isSameHeading(one, heading));
  // Serial number, MAC address and name are stored without their original headings, so match them by meaning.
  const label = LABELS.find((one) => certaintyOf(one, heading) > 0);
  const cell = column === undefined ? label && device[label] : device.columns[column];
  if (cell !== undefined && cell !== "") return cell;
  const filled = ["index", ...LABELS.filter((one) => device[one]), ...headings.filter((one) => device.columns[one])];
  throw badNames(
    `device ${device.index} has no value for ${quotedText(heading)}, only for ${filled.map((one) => quotedText(one)).join(", ")}`,
  );
}

export interface CommonNames {
  /** Common names by device index. */
  readonly names: ReadonlyMap<number, string>;
  /** The earliest expiry of the grants that cover these names, in seconds since 1970; infinite without names. */
  readonly until: number;
}

/**
 * Returns the names of some devices. None equals the name of another device in the registrar's folder. Revoked devices
 * get no name, and others may take theirs.
 * @param pattern text with headings in braces
 * @throws SwarmkeepError `bad-common-name`; Refusal `name-not-allowed`
 */
export async function commonNamesOf(
  folder: string,
  selection: BatchSelection,
  pattern: string,
  rights: RightsBesideHosts,
  isRevoked: IsRevoked,
): Promise<CommonNames> {
  const inventory = await openInventory(folder);
  const names = new Map<number, string>();
  let [until, devices] = [Infinity, 0];
  for await (const device of inventory.devices(selection)) {
    devices++;
    // The index in an unregistered batch may be that of another device.
    if (device.fleetId !== undefined && isRevoked(device.index)) continue;
    const name = pattern.replace(/\{([^{}]+)\}/g, (_, heading: string) => cellOf(device, heading));
    until = Math.min(until, commonNameUntil(name, rights));
    names.set(device.index, name);
  }
  if (devices === 0) throw badNames("this folder has no batch of that fleet");
  const holders = new Map<string, number>();
  for (const fleetId of new Set(inventory.batches.flatMap(({ facts }) => facts.registered?.fleetId ?? []))) {
    const { serials: given } = await storedSerials(folder, fleetId, COMMON_NAMES);
    for (const [index, name] of given)
      if (!names.has(index) && !isRevoked(index)) holders.set(name.toLowerCase(), index);
  }
  for (const [index, name] of names) {
    const other = holders.get(name.toLowerCase());
    if (other !== undefined) throw badNames(`devices ${other} and ${index} would both be ${name}`);
    holders.set(name.toLowerCase(), index);
  }
  return { names, until };
}
