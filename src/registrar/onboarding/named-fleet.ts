/** Finds a fleet by its name. Its first batch has that name, and all batches of `onboard` have it as `fleetName`. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import type { BatchFacts } from "../../fleet/batch-folder.js";
import { type Inventory, type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import type { ReturningList } from "../../fleet/inventory/returning-list.js";
import { type Confined, isWithin } from "../requests.js";
import { serialKey } from "./plan.js";

const LISTED_NAMES = 20;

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
 * Returns the numbers of the registered fleets that `onboard` has created, by name.
 * @param names limits the result to these
 */
export async function fleetNames(folder: string, names?: readonly string[]): Promise<Map<string, number>> {
  const { batches } = await openInventory(folder, undefined, names);
  return new Map(
    batches.flatMap(({ name, facts: { fleetName, registered } }) =>
      fleetName === name && registered !== undefined ? [[name, registered.fleetId] as const] : [],
    ),
  );
}

/** Returns the name of a fleet, if `onboard` has created it. */
export async function nameOfFleet(folder: string, fleetId: number): Promise<string | undefined> {
  return [...(await fleetNames(folder))].find(([, number]) => number === fleetId)?.[0];
}

/**
 * Returns the number of the fleet with this name.
 * @param request hides the fleets outside its limit, also in the error
 * @throws SwarmkeepError `unknown-fleet`
 */
export async function numberOfFleet(folder: string, name: string, request: Confined = {}): Promise<number> {
  const known = new Map([...(await fleetNames(folder))].filter(([, fleetId]) => isWithin(request, fleetId)));
  const fleetId = known.get(name);
  if (fleetId !== undefined) return fleetId;
  const names = [...known.keys()].slice(0, LISTED_NAMES);
  const others = known.size === 0 ? "" : `, only ${names.join(", ")}${known.size > names.length ? ", ..." : ""}`;
  throw new SwarmkeepError(`this registrar has no fleet named ${quotedText(name)}${others}`, {
    kind: "usage",
    code: "unknown-fleet",
    advice:
      "Give a name from `swarmkeep fleet add`, or a number that `swarmkeep fleet list` shows at the fleet's registrar.",
    details: { name, names },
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
  const serials = Array.from({ length: rows.length }, (_, position) => serialKey(rows.row(position).cells[0] ?? ""));
  return (await inventory.findAll(serials, { fleetId }, ["serial"])).map((matches) => matches.at(-1)?.device);
}
