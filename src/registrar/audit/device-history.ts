/** Selects the devices whose entries make up the audit of one device. */
import { type FoundDevice, deviceInWords } from "../../fleet/answers/device-finder.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { predecessorsOf, successorBatch } from "../../fleet/inventory/succession.js";

export interface DeviceHistory {
  /** The device and its predecessors. */
  readonly devices: readonly number[];
  /** Name the related devices that are left out. */
  readonly warnings: readonly string[];
}

/** @param folder the registrar's data folder */
export async function historyOf(folder: string, { index, device }: FoundDevice): Promise<DeviceHistory> {
  if (device === undefined) return { devices: [index], warnings: [unknownPast(index)] };
  const inventory = await openInventory(folder);
  const devices = [index, ...predecessorsOf(inventory, index)];
  const oldest = devices.at(-1) as number;
  const warnings = (await inventory.device(oldest))?.fleetId === undefined ? [unknownPast(oldest)] : [];

  const related = new Map<number, string>();
  for (const { by, device: other } of await inventory.find(device.serial ?? "", { fleetId: device.fleetId }))
    if (by === "serial" && !devices.includes(other.index)) related.set(other.index, "has the same serial number");
  const successor = successorBatch(inventory, index)?.facts;
  if (successor?.registered !== undefined) related.set(successor.base, "has replaced this device");
  for (const [other, relation] of related) {
    const named = deviceInWords({ index: other, device: await inventory.device(other) });
    warnings.push(`${named} ${relation}; --device index:${other} exports its entries`);
  }
  return { devices, warnings };
}

const unknownPast = (index: number): string =>
  `the batch of device ${index} is missing, unreadable or in another fleet, so any predecessors are left out`;
