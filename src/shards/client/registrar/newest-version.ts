import type { MeshLedger } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";

/**
 * Returns the number of a fleet's newest shard map; 0 if there is none.
 *
 * After a move, a contract that has no map of the fleet reports the old contract's number. That cannot be trusted,
 * since a former registrar can still raise it there. In this case the number is taken from the mesh's events, which
 * exclude those of the old contract after the move.
 */
export async function newestVersion(ledger: MeshLedger, fleetId: number): Promise<number> {
  const { shards } = ledger.contracts;
  const reported = Number(await shards.latestVersion(fleetId, 0));
  if (reported === 0 || (await shards.mapOf(fleetId, 0, reported)).terms.version !== 0n) return reported;
  const { records } = await readMeshState(ledger, { contracts: ["shards"] });
  return Math.min(reported, Number(records.postings.get(BigInt(fleetId))?.at(-1)?.terms.version ?? 0n));
}
