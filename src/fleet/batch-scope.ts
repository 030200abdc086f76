/**
 * Tells the validators the scope of a batch. No manifest states it, and they refuse a device the group of another fleet
 * unless its registrar has given it that scope (docs/protocol/certificates.md, section 3).
 */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { isGroup } from "../base/statements/scope.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { foreignGroupOf } from "../ca/core/foreign-groups.js";
import { BATCH_SCOPES } from "../ca/core/names/device-page.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import { type Feature, askVersions, membersOutdated } from "../committee/core/member-version.js";
import type { Projection } from "../ledger/projection.js";
import type { BatchFacts } from "./batch-folder.js";
import { givePages } from "./device-pages.js";
import { knownBatches } from "./inventory/known-batches.js";
import { type RegistrarFolder, batchesFolder } from "./registrar-folder.js";

const FEATURE: Feature = { purpose: "to store the scopes of batches", since: "0.8.0" };

/** Batches of one fleet. */
export interface ScopedBatches {
  readonly fleetId: number;
  readonly fleetScopes: readonly string[];
  readonly batches: readonly Pick<BatchFacts, "base" | "scope">[];
}

/** Whether a batch has a group below its fleet's, which another fleet has or may get before the devices enrol. */
export const hasNarrowerScope = ({ batches, fleetScopes }: ScopedBatches): boolean =>
  batches.some(({ scope }) => isGroup(scope) && !fleetScopes.includes(scope));

/**
 * Sends the scopes of batches. The caller holds the folder's lock.
 * @returns a warning if the validators need a scope already, and have not taken it. It names the members that are
 *   too old to take it
 */
export async function giveBatchScopes(
  ledger: MeshLedger,
  committee: () => Promise<Validators>,
  registrar: Pick<RegistrarFolder, "folder" | "wallet">,
  { fleetId, fleetScopes, batches }: ScopedBatches,
): Promise<string[]> {
  const changed = new Map(batches.map(({ base, scope }) => [base, scope]));
  try {
    await givePages(ledger, committee, registrar, { kind: BATCH_SCOPES, fleetId, changed });
    return [];
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    const { projection } = await readMeshState(ledger);
    const first = batches.find(({ scope }) => isForeign(scope, fleetScopes, projection));
    if (first === undefined) return [];
    const warning = `devices from ${first.base} on may be refused ${first.scope} until \`swarmkeep fleet run\` has sent it: ${error.message}`;
    const outdated = membersOutdated(FEATURE, await committee().then(askVersions, () => []));
    return [outdated === undefined ? warning : `${warning}; ${outdated.message}. ${outdated.advice}`];
  }
}

/** Returns the registrar's batches whose scope lies in another fleet's group. */
export async function batchesInForeignGroups(
  ledger: MeshLedger,
  registrar: Pick<RegistrarFolder, "folder" | "address">,
): Promise<ScopedBatches[]> {
  const { projection } = await readMeshState(ledger);
  const known = (await knownBatches(batchesFolder(registrar))).map(({ folder }) => folder.facts);
  return [...Map.groupBy(known, ({ registered }) => registered?.fleetId ?? 0)].flatMap(([fleetId, ofFleet]) => {
    const fleet = projection.fleets.get(BigInt(fleetId));
    if (fleet?.registrar !== registrar.address) return [];
    const fleetScopes = fleet.policy.scopes;
    const batches = ofFleet.filter(({ scope }) => isForeign(scope, fleetScopes, projection));
    return batches.length === 0 ? [] : [{ fleetId, fleetScopes, batches }];
  });
}

const isForeign = (scope: string, own: readonly string[], projection: Projection): boolean =>
  foreignGroupOf(scope, own, () => projection.fleetsWithUncopied()) !== undefined;
