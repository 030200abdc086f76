/** Finds a fleet by its name. Its first batch has that name, and all batches of `onboard` have it as `fleetName`. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { BatchFacts } from "../../fleet/batch-folder.js";
import { type Inventory, type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import type { ReturningList } from "../../fleet/inventory/returning-list.js";
import { serialKey } from "./plan.js";

export interface NamedFleet {
  readonly inventory: Inventory;
  /** The fleet's first batch. */
  readonly first: BatchFacts | undefined;
  /** Undefined until that batch is registered. */
  readonly fleetId: number | undefined;
}

/** @throws SwarmkeepError `batch-exists` if a batch of another origin has the name */
export async function namedFleet(folder: string, name: string): Promise<NamedFleet> {
  const inventory = await openInventory(folder);
  const first = inventory.batches.find((batch) => batch.name === name)?.facts;
  if (first === undefined || first.fleetName === name) return { inventory, first, fleetId: first?.registered?.fleetId };
  throw new SwarmkeepError(`${name} is the name of a batch, and not of a fleet that \`fleet add\` has created`, {
    kind: "usage",
    code: "batch-exists",
    advice: "Choose another name.",
  });
}

/**
 * Returns the device of each row of a list; undefined for a new one. A replaced device gives way to its successor,
 * which has a higher index.
 */
export async function devicesOfRows(
  { inventory, fleetId }: NamedFleet,
  rows: ReturningList,
): Promise<(InventoryDevice | undefined)[]> {
  if (fleetId === undefined) return [];
  return (await inventory.findAll(serialsOf(rows), { fleetId }, ["serial"])).map((matches) => matches.at(-1)?.device);
}

export function serialsOf(rows: ReturningList): string[] {
  return Array.from({ length: rows.length }, (_, position) => serialKey(rows.row(position).cells[0] ?? ""));
}
