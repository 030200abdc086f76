/**
 * Tells the validators the scope of a batch. No manifest states it, and they refuse a device the group of another fleet
 * unless its registrar has given it that scope (docs/protocol/certificates.md, section 3).
 */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { isGroup } from "../base/statements/scope.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { foreignGroupOf } from "../ca/core/foreign-groups.js";
import { BATCH_SCOPES, pageOf } from "../ca/core/names/device-page.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { BatchFacts } from "./batch-folder.js";
import { givePages } from "./device-pages.js";
import { grantsAndFleets } from "./grants.js";
import { knownBatches } from "./inventory/known-batches.js";
import { type RegistrarFolder, batchesFolder } from "./registrar-folder.js";
import { storedSerials, unsentPages } from "./serial-file.js";

export interface ScopedBatch extends Pick<BatchFacts, "base" | "scope"> {
  readonly fleetId: number;
  readonly fleetScopes: readonly string[];
}

/** Whether the batch has a group below its fleet's, which another fleet has or may get before the devices enrol. */
export const hasNarrowerScope = ({ scope, fleetScopes }: ScopedBatch): boolean =>
  isGroup(scope) && !fleetScopes.includes(scope);

/**
 * Sends the scope of a batch for which `hasNarrowerScope` holds. The caller holds the folder's lock.
 * @returns a warning if the validators need the scope already, and have not taken it
 */
export async function giveBatchScope(
  ledger: MeshLedger,
  committee: () => Promise<Validators>,
  registrar: Pick<RegistrarFolder, "folder" | "wallet">,
  { fleetId, fleetScopes, base, scope }: ScopedBatch,
): Promise<string[]> {
  try {
    await givePages(ledger, committee, registrar, { kind: BATCH_SCOPES, fleetId, changed: new Map([[base, scope]]) });
    return [];
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    const { fleets } = await grantsAndFleets(ledger);
    if (foreignGroupOf(scope, fleetScopes, () => fleets.values()) === undefined) return [];
    return [
      `devices from ${base} on may be refused ${scope} until \`swarmkeep fleet run\` has sent it: ${error.message}`,
    ];
  }
}

/** Returns the batches whose scope lies in another fleet's group, and has not reached the validators from this folder. */
export async function unconfirmedBatches(
  ledger: MeshLedger,
  registrar: Pick<RegistrarFolder, "folder" | "address">,
): Promise<ScopedBatch[]> {
  const [{ fleets }, { path }] = [await grantsAndFleets(ledger), registrar.folder];
  const found: ScopedBatch[] = [];
  for (const { folder } of await knownBatches(batchesFolder(registrar))) {
    const { base, scope, registered: { fleetId } = { fleetId: 0 } } = folder.facts;
    const fleet = fleets.get(BigInt(fleetId));
    if (fleet?.registrar !== registrar.address) continue;
    const fleetScopes = fleet.policy.scopes;
    if (foreignGroupOf(scope, fleetScopes, () => fleets.values()) === undefined) continue;
    const isStored = (await storedSerials(path, fleetId, BATCH_SCOPES)).serials.has(base);
    if (!isStored || (await unsentPages(path, fleetId, BATCH_SCOPES)).includes(pageOf(base)))
      found.push({ fleetId, fleetScopes, base, scope });
  }
  return found;
}
