/** Translates between the names and numbers of a registrar's fleets. A fleet of `onboard` has the name of its first batch. */
import { join } from "node:path";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { knownBatches } from "../fleet/inventory/known-batches.js";
import { type Confined, isWithin } from "./requests.js";

const LISTED_NAMES = 20;

/**
 * Returns the numbers of the registered fleets that `onboard` has created, by name.
 * @param names limits the result to these
 */
export async function fleetNames(folder: string, names?: readonly string[]): Promise<Map<string, number>> {
  const batches = await knownBatches(join(folder, "batches"), names);
  return new Map(
    batches.flatMap(({ name, folder: { facts } }) =>
      facts.fleetName === name && facts.registered !== undefined ? [[name, facts.registered.fleetId] as const] : [],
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
