import type { MeshLedger } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import { RELEASES } from "../../../ledger/release.js";

/**
 * Returns the number of a fleet's newest shard map; 0 if there is none.
 *
 * Devices reject older versions, so a map that a move has not copied continues its numbering. That number is taken from
 * the mesh's events, which exclude those of the old contract after the move. Older releases report the old contract's
 * number, which a former registrar can still raise, and accept no higher one.
 */
export async function newestVersion(ledger: MeshLedger, fleetId: number): Promise<number> {
  const { shards } = ledger.contracts;
  const reported = Number(await shards.latestVersion(fleetId, 0));
  if (reported === 0 && ledger.places.all.length === 1) return 0;
  if ((await shards.mapOf(fleetId, 0, reported)).terms.version !== 0n) return reported;
  const { records } = await readMeshState(ledger, { contracts: ["shards"] });
  const posted = Number(records.postings.get(BigInt(fleetId))?.at(-1)?.terms.version ?? 0n);
  return RELEASES[await ledger.release()].ignoresPredecessor ? posted : Math.min(reported, posted);
}
