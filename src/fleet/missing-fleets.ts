/**
 * Fleets that the ledger lists for a registrar, but of which its folder has no batch, as after a restore from an
 * earlier backup. Only the folder knows their names and serial numbers, so their devices can be named only by index.
 */
import type { MeshLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import type { Fleet } from "../ledger/projection.js";
import { placeIn } from "./batch-places.js";
import { openInventory } from "./inventory/inventory.js";
import { type IsRevoked, readRevoked } from "./revocation.js";

const SHOWN = 5;

export interface OwnFolder {
  readonly account: string;
  /** The path of the registrar's data folder. */
  readonly folder: string;
}

/**
 * Returns the missing fleets, oldest first, except those whose devices are all revoked.
 * @throws SwarmkeepError `batch-damaged`, `inventory-damaged`; errors from the ledger
 */
export async function missingFleets(ledger: MeshLedger, { account, folder }: OwnFolder): Promise<Fleet[]> {
  const { projection } = await readMeshState(ledger);
  // By their manifests, since a killed command may not have noted its batch's fleet.
  const known = new Set((await openInventory(folder)).batches.map(({ facts }) => placeIn(projection, facts)?.fleetId));
  const missing = [...projection.fleets.values()].filter(
    ({ fleetId, registrar }) => registrar === account && !known.has(Number(fleetId)),
  );
  if (missing.length === 0) return [];
  const isRevoked = await readRevoked(ledger);
  return missing.filter((fleet) => hasLivingDevice(fleet, isRevoked));
}

type Batches = Pick<Fleet, "batches">;

/** Returns the first and last index of each batch. */
function rangesOf({ batches }: Batches): [first: number, last: number][] {
  return batches.map(({ base, count }) => [Number(base), Number(base + count) - 1]);
}

export function hasLivingDevice(fleet: Batches, isRevoked: IsRevoked): boolean {
  for (const [first, last] of rangesOf(fleet))
    for (let index = first; index <= last; index++) if (!isRevoked(index)) return true;
  return false;
}

function listed(texts: readonly string[], separator: string): string {
  const more = texts.length > SHOWN ? ` and ${texts.length - SHOWN} more` : "";
  return texts.slice(0, SHOWN).join(separator) + more;
}

/** Returns a text such as `indexes 0 to 99, 256`. */
export function indexesInWords(fleet: Batches): string {
  const ranges = rangesOf(fleet).map(([first, last]) => (first === last ? `${first}` : `${first} to ${last}`));
  return `${/^\d+$/.test(ranges.join()) ? "index" : "indexes"} ${listed(ranges, ", ")}`;
}

/** Returns a text such as `fleet 2 (grp:plant/meters, indexes 256 to 355)`. */
export function fleetsInWords(fleets: readonly Fleet[]): string {
  return listed(
    fleets.map((one) => `fleet ${one.fleetId} (${one.policy.scopes.join(" ")}, ${indexesInWords(one)})`),
    "; ",
  );
}

/** Returns the two ways to deal with a missing fleet. */
export function missingFleetRemedy(fleet: Fleet): string {
  const [[first, last] = [0, 0], ...others] = rangesOf(fleet);
  const devices = first === last ? `index:${first}` : `$(seq -f index:%.0f ${first} ${last})`;
  const rest = others.length === 0 ? "" : ", and likewise for its other batches";
  return `Copy the folders of fleet ${fleet.fleetId} into \`batches\` from a later backup, or from its previous registrar. If they are lost, revoke its devices by index: \`swarmkeep revoke --device ${devices}\`${rest}.`;
}
