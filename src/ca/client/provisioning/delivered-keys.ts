/** The group keys that a delivery names, so that a device needs more than the root's signature on its first bundle. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import type { GenerationTrust } from "../../../committee/core/succession.js";
import type { Projection } from "../../../ledger/projection.js";
import { keysInOffice } from "../ledger-trust.js";
import { groupKeysOf } from "../roots/ledger-roots.js";
import type { DeliveredTrust } from "./delivered-trust.js";

/**
 * Reads the values for a delivery. A mesh without group keys has given no grant, so its deliveries are written again.
 * @throws LedgerError as `readMeshState`
 */
export async function readDeliveredTrust(ledger: MeshLedger): Promise<DeliveredTrust> {
  const { registry, revocations } = ledger.places.first.addresses;
  const addresses = { registry: fromHex0x(registry), revocationList: fromHex0x(revocations) };
  const office = await keysInOffice(ledger);
  if (office === undefined || office.generation === 1) return { ...addresses, groupKeys: office };
  const { projection } = await readMeshState(ledger, { contracts: ["groupKeys", "generations"] });
  return { ...addresses, groupKeys: { ...office, former: deliveredKeys(projection, office.generation)?.former } };
}

/** Returns the keys of a generation, and their predecessors if those signed them; undefined before they take office. */
export function deliveredKeys(projection: Projection, generation: number): GenerationTrust | undefined {
  const [keys, before] = [groupKeysOf(projection, generation), groupKeysOf(projection, generation - 1)];
  const link = projection.successions.get(BigInt(generation));
  const former = before && link && { generation: generation - 1, keys: before, since: Number(link.since) };
  return keys && { generation, keys, ...(former && { former }) };
}
