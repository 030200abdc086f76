/** Reads when fleets were transferred, which their events do not say (docs/protocol/ledger.md, section 1.4). */
import { RELEASES, releaseOf } from "./release.js";
import type { LedgerEvent } from "./events.js";
import type { Places } from "./places.js";
import type { Endpoint } from "./endpoint.js";

interface TransferReader {
  readonly source: {
    readonly endpoint: Pick<Endpoint, "provider">;
    knownBlock(number: number): Promise<{ readonly timestamp: number }>;
  };
  readonly places: Places;
}

/**
 * Returns the time of each transfer among the events of whole blocks, in seconds since 1970. Omits the transfers that a
 * move repeats, and those at older contracts, where the format of signed snapshots is fixed.
 * @throws LedgerError
 */
export async function transferTimes(
  { source, places }: TransferReader,
  events: readonly LedgerEvent[],
): Promise<ReadonlyMap<LedgerEvent, number>> {
  const times = new Map<LedgerEvent, number>();
  const datesTransfers = new Map<string, boolean>();
  let isCopy = false;
  for (const event of events) {
    if (event.name === "GenesisAccepted") isCopy = places.at(event.blockNumber).move !== undefined;
    if (event.name === "AdoptionClosed") isCopy = false;
    if (event.name !== "FleetTransferred" || isCopy) continue;
    const { anchor } = places.at(event.blockNumber).addresses;
    if (!datesTransfers.has(anchor))
      datesTransfers.set(anchor, RELEASES[await releaseOf(anchor, source.endpoint.provider)].datesTransfers);
    if (datesTransfers.get(anchor)) times.set(event, (await source.knownBlock(event.blockNumber)).timestamp);
  }
  return times;
}
