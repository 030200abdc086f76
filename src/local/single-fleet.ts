/** Chooses the fleet of `swarmkeep device new`: its devices of one scope share one. */
import type { MeshLedger } from "../committee/client/ledger.js";
import { openBatchFolder } from "../fleet/batch-folder.js";
import { policyOf } from "../fleet/fleet-policy.js";
import { grantsAndFleets } from "../fleet/grants.js";
import { knownBatches } from "../fleet/inventory/known-batches.js";
import { expectNewFleet } from "../fleet/new-fleet.js";
import { type RegistrarFolder, batchesFolder } from "../fleet/registrar-folder.js";
import { expectSeparateFleet } from "../fleet/shared-scopes.js";
import { batchPath } from "../registrar/batches.js";
import { firstGranted, foundingWords, isBelowWholeGrant, ownScope } from "./own-scopes.js";

/** The default group of that fleet, and the prefix that keeps its batches apart from ordinary ones. */
export const SINGLE = "single";

export interface DeviceOrder {
  readonly batch: string;
  /** False if an earlier call has provisioned the batch, which then keeps its scope. */
  readonly isNew: boolean;
  readonly scope: string | undefined;
  readonly fleetId: number | undefined;
  readonly allowOverlap: boolean;
  readonly newFleet?: boolean;
}

/**
 * Returns the device's scope, and the words of `swarmkeep fleet` that register its batch.
 * @throws SwarmkeepError `no-grant`, `no-such-fleet`, `fleet-missing`, `scope-overlap`
 */
export async function placeFor(
  ledger: MeshLedger,
  registrar: RegistrarFolder,
  { batch, isNew, scope, fleetId, allowOverlap, newFleet = false }: DeviceOrder,
): Promise<{ readonly wanted: string; readonly words: readonly string[] }> {
  const { address } = registrar;
  const first = isNew ? undefined : await openBatchFolder(batchPath(registrar, batch));
  const facts = first?.facts;
  const usual = async (): Promise<string> =>
    fleetId === undefined
      ? ownScope(await firstGranted(ledger, address), SINGLE)
      : ((await policyOf(ledger, fleetId)).scopes[0] as string);
  const wanted = facts?.scope ?? scope ?? (await usual());
  const fleet = fleetId ?? facts?.registered?.fleetId ?? (await foundedFleet(ledger, registrar, wanted));
  if (fleet !== undefined) return { wanted, words: ["append", batch, "--fleet", String(fleet)] };
  if (!newFleet) await expectNewFleet(ledger, { account: address, folder: registrar.folder.path }, { first });
  const isAllowed = allowOverlap || (await isBelowWholeGrant(ledger, address, wanted));
  // Before the batch is written, since a repetition with another scope would keep this one.
  if (!isAllowed) await expectSeparateFleet(ledger, address, [wanted], facts);
  return { wanted, words: [...foundingWords(batch, isAllowed), ...(newFleet ? ["--new-fleet"] : [])] };
}

/** Returns the newest fleet with a scope that `device new` has founded, and that is still the registrar's. */
async function foundedFleet(
  ledger: MeshLedger,
  registrar: RegistrarFolder,
  scope: string,
): Promise<number | undefined> {
  const { fleets } = await grantsAndFleets(ledger);
  const founded = (await knownBatches(batchesFolder(registrar))).flatMap(({ name, folder: { facts } }) =>
    name.startsWith(`${SINGLE}.`) && facts.registered?.batch === 0 && facts.scope === scope
      ? [facts.registered.fleetId]
      : [],
  );
  const own = founded.filter((fleetId) => fleets.get(BigInt(fleetId))?.registrar === registrar.address);
  return own.length === 0 ? undefined : Math.max(...own);
}
