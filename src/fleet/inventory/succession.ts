/** Follows replacements through a registrar's batches. The batch of a successor names the device that it replaces. */
import type { Inventory, InventoryBatch } from "./inventory.js";

/** Returns the batch of a device's successor. It is unregistered while the replacement is incomplete. */
export function successorBatch({ batches }: Inventory, index: number): InventoryBatch | undefined {
  return batches.find(({ facts }) => facts.replaces === index);
}

/** Returns the devices that a device has replaced, directly or not, the newest first. */
export function predecessorsOf(inventory: Inventory, index: number): number[] {
  const { replaces = Infinity } =
    inventory.batches.find(({ facts }) => facts.registered !== undefined && facts.base === index)?.facts ?? {};
  // A successor has the higher index, which also ends a cycle in edited files.
  return replaces < index ? [replaces, ...predecessorsOf(inventory, replaces)] : [];
}
