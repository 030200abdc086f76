/** Reads all events of a mesh at all of its places from one node. */
import { BlockRanges } from "../../../base/ledger/block-ranges.js";
import type { LedgerEvent } from "../../../base/ledger/events.js";
import { logsOfPlaces, placesDecoder } from "../../../base/ledger/mesh-history.js";
import { type LedgerLog, logsOf } from "../../../base/ledger/source.js";
import type { MeshLedger } from "../ledger.js";

/** Yields the events in the order in which they take effect. */
export async function* meshEvents({
  endpoint,
  places,
  mesh,
}: Pick<MeshLedger, "endpoint" | "places" | "mesh">): AsyncGenerator<LedgerEvent, void, undefined> {
  const decode = placesDecoder(places);
  const last = await endpoint.provider.getBlockNumber();
  const ask = (from: number, to: number): Promise<readonly LedgerLog[]> =>
    logsOfPlaces(places.all, (addresses, first, end) => logsOf(endpoint, addresses, first, end), from, to);
  for await (const logs of new BlockRanges().read(mesh.deployedBlock, last, ask)) yield* logs.map(decode);
}
