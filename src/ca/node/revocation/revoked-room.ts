/** Shares the room for revoked certificates among registrars (docs/protocol/certificates.md, section 4.3). */
import { ZeroAddress } from "ethers";

import type { Fleet, Projection } from "../../../ledger/projection.js";
import type { RevocationFields } from "../../core/revoked-certificates.js";

export type Fleets = Pick<Projection, "batchOf" | "fleets">;

/** Names the registrar in whose share a device's records count. A cancelled grant has a share of its own. */
export function shareOf(index: number, ledger: Fleets): string | undefined {
  const batch = ledger.batchOf(BigInt(index));
  const fleet = batch && ledger.fleets.get(batch.fleetId);
  return fleet && shareOfFleet(fleet);
}

export function shareOfFleet({ registrar, grantId }: Fleet): string {
  return registrar === ZeroAddress ? String(grantId) : registrar.toLowerCase();
}

/**
 * Returns the records that exceed `room`: first those of earlier group keys, then those that end first among the
 * registrars with the most records. The order of arrival has no effect. Members that kept different records could not
 * agree on a CRL.
 */
export function surplusOf<T extends RevocationFields>(records: readonly T[], ledger: Fleets, room: number): T[] {
  if (records.length <= room) return [];
  const counts = new Map<string | undefined, number>();
  return records
    .toSorted((a, b) => b.generation - a.generation || b.until - a.until || Buffer.compare(a.serial, b.serial))
    .map((record) => {
      const share = shareOf(record.index, ledger);
      const place = counts.get(share) ?? 0;
      counts.set(share, place + 1);
      return { record, place };
    })
    .sort((a, b) => b.record.generation - a.record.generation || a.place - b.place)
    .slice(room)
    .map(({ record }) => record);
}
