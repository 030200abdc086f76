/** Selects the serials of a head's CRLs from members' reports. Equal reports give every member the same result. */
import type { Quorum } from "../../../base/statements/quorum.js";
import { type Ordinals, type Reported, ordinalOf, reportedBy } from "../../core/crl-reports.js";
import { CRL_ROOM, CrlRoom, type FittedEntries } from "../../core/crl-room.js";
import { type ListedDevices, dropOrderOf } from "./listed-devices.js";

/** Number of unnecessary entries (150 kB) that a member accepts, rather than wait for a report or refuse a list. */
export const TOLERATED_ENTRIES = 4_096;

/** Returns the ordinals that fewer than t members deny. @param reports of at least t different members */
export function undenied(reports: readonly Ordinals[], { t }: Pick<Quorum, "t">): Ordinals {
  return reportedBy(reports.length - t + 1, reports);
}

/** Counts the undenied ordinals that at most f members report, and may have invented. */
export function countDoubtful(reports: readonly Ordinals[], quorum: Pick<Quorum, "t" | "f">): number {
  return undenied(reports, quorum).length - reportedBy(quorum.f + 1, reports).length;
}

/**
 * Returns the undenied ordinals that fit into a CRL. Those of gaps are cut first, then those that at most f have
 * recorded.
 */
export async function selectSerials(
  listed: ListedDevices,
  reports: readonly Reported[],
  quorum: Pick<Quorum, "t" | "f">,
  size = CRL_ROOM,
): Promise<FittedEntries> {
  const ordinals = undenied(
    reports.map((one) => one.ordinals),
    quorum,
  );
  if (ordinals.length <= size) return { ordinals, crowded: [] };
  const [room, records] = [new CrlRoom(size), reports.map((one) => one.recorded)];
  const [confirmed, recorded] = [new Set(reportedBy(quorum.f + 1, records)), new Set(reportedBy(1, records))];
  for await (const { devices } of listed.selected(ordinals)) {
    for (const device of devices) {
      for (const position of device.positions ?? []) {
        const ordinal = ordinalOf(device.index, position);
        const evidence = confirmed.has(ordinal) ? "confirmed" : recorded.has(ordinal) ? "recorded" : "gap";
        room.add(device.registrar, dropOrderOf(device, evidence), ordinal);
      }
    }
  }
  return room.fit();
}
