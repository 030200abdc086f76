/** Reads the record entries that signers before 0.3.0 stored, which have only the serial of a certificate. */
import { type Entry, isMark, serialOf } from "../ca/record/entries.js";
import { type Report, countsOf } from "../ca/record/merging.js";

/** Returns for each serial the number of members that report it without details. */
export function bareSerialCounts(reports: readonly Report[]): ReadonlyMap<string, number> {
  return countsOf(
    reports.map((one) => ({
      entries: [...new Set(one.entries.filter((entry) => entry.endsWith("00")).map(serialOf))],
    })),
  );
}

/** Returns the serials outside `detailed` that more than f members report, at least one of them without details. */
export function bySerialAlone(
  reports: readonly Report[],
  detailed: ReadonlySet<string>,
  f: number,
): { entry: Entry; witnesses: number }[] {
  const serials = new Map<string, Map<string, Entry>>();
  for (const { name, entries } of reports) {
    for (const entry of entries) {
      if (isMark(entry) || detailed.has(serialOf(entry))) continue;
      const key = entry.slice(0, 12) + serialOf(entry);
      const members = serials.get(key) ?? new Map<string, Entry>();
      if (!members.has(name)) serials.set(key, members.set(name, entry));
    }
  }
  return [...serials.values()].flatMap((members) => {
    const entries = [...members.values()].sort().reverse();
    // Skip the f latest times, which dishonest members could have inflated.
    const entry = entries[f];
    return entry && entries.some((one) => one.endsWith("00")) ? { entry, witnesses: members.size } : [];
  });
}
