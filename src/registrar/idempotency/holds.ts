/** Continues an interrupted hold or release without undoing what was ordered after it. */
import { WORD_BITS } from "../../ca/core/drl.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { entriesOf, hasDevice } from "../../ledger/bitmap.js";
import { BlockRanges } from "../../ledger/block-ranges.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { type LogReader, logsOfPlaces, placesDecoder } from "../../ledger/mesh-history.js";
import { logsOf } from "../../ledger/source.js";

export type HoldEvent = "Held" | "Released";

/** Returns the holds and releases of some devices after a block, by device and in their order. */
export async function holdEventsAfter(
  { endpoint, places }: MeshLedger,
  block: number,
  indexes: readonly number[],
): Promise<Map<number, HoldEvent[]>> {
  const topics = (["Held", "Released"] as const).map((name) => INTERFACES.revocations.getEvent(name)?.topicHash ?? "");
  const read: LogReader = (addresses, first, last) => logsOf(endpoint, addresses, first, last, topics);
  const ask = (first: number, last: number) => logsOfPlaces(places.all, read, first, last, []);
  const [decode, newest] = [placesDecoder(places, undefined), await endpoint.newestBlock()];
  const byWord = Map.groupBy(indexes, (index) => Math.floor(index / WORD_BITS));
  const found = new Map<number, HoldEvent[]>();
  for await (const logs of new BlockRanges(newest + 1).read(block + 1, newest, ask)) {
    for (const event of logs.map(decode)) {
      // A move copies earlier holds without their fleet.
      if ((event.name !== "Held" && event.name !== "Released") || event.args.fleetId === 0n) continue;
      for (const { word, mask } of entriesOf(event.args.entries)) {
        for (const index of byWord.get(word) ?? []) {
          if (hasDevice(mask, index)) found.set(index, [...(found.get(index) ?? []), event.name]);
        }
      }
    }
  }
  return found;
}
