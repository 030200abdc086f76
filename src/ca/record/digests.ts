/**
 * Digests of the certificates of groups of devices, by which members find where their records differ without copying
 * them (docs/protocol/committee.md, section 2.8).
 */
import { nativeSha256 } from "../../base/runtime/sha256.js";
import { END_OF_INDEXES, type Entry, bytesOf, deviceOf, digits, hexOf, isHearsay, withoutWay } from "./entries.js";
import type { DeviceRange, RecordPage } from "./pages.js";

/** Devices in a group. A million then have 0.3 MB of digests, and a group's certificates of a day take under 30 kB. */
export const GROUP_DEVICES = 128;

/** Returns the first device of the group that contains a device. */
const groupOf = (index: number): number => index - (index % GROUP_DEVICES);

/** Returns the first device of the first group that begins at or after an index. */
export const groupFrom = (index: number): number => Math.min(END_OF_INDEXES, groupOf(index + GROUP_DEVICES - 1));

/**
 * Returns for each group with entries: u48 its first device | SHA-256 of its entries.
 * @param entries ascending, of whole groups
 */
export function digestsOf(entries: readonly Entry[]): Entry[] {
  const groups = new Map<number, string>();
  for (const [i, entry] of entries.entries()) {
    // Members differ for good in whether they vouch for a certificate that fewer than t have signed.
    if (isHearsay(entry) && entries[i - 1]?.startsWith(withoutWay(entry))) continue;
    const group = groupOf(deviceOf(entry));
    groups.set(group, (groups.get(group) ?? "") + entry);
  }
  return [...groups].map(([group, all]) => digits(group, 6) + hexOf(nativeSha256(bytesOf(all))));
}

/**
 * Returns the groups for which more than f members have another digest than `own`, with adjacent ones joined.
 * A copy accepts only entries that more than f members report, so it would find none in any other group.
 */
export function differingGroups(own: RecordPage, all: readonly RecordPage[], f: number): DeviceRange[] {
  const byGroup = ({ entries }: RecordPage): Map<number, Entry> =>
    new Map(entries.map((entry) => [groupOf(deviceOf(entry)), entry]));
  const mine = byGroup(own);
  const differences = new Map<number, number>();
  for (const [group, digest] of all.flatMap((page) => [...byGroup(page)])) {
    if (digest !== mine.get(group)) differences.set(group, (differences.get(group) ?? 0) + 1);
  }
  const groups = [...differences].flatMap(([group, count]) => (count > f ? group : [])).sort((a, b) => a - b);
  const ranges: DeviceRange[] = [];
  for (const group of groups) {
    const from = ranges.at(-1)?.to === group ? (ranges.pop() as DeviceRange).from : group;
    ranges.push({ from, to: groupFrom(group + 1) });
  }
  return ranges;
}
