/**
 * A member's finding that two parties take joint keys as one device (docs/protocol/joint-shards.md, section 7). It has the
 * form of a refusal, so members keep and hand it over like one.
 */
import { type RefusalEntry, refusalOf } from "./entries.js";
import type { RecordPage } from "./pages.js";

const CODE = "second-holder";

export function secondHolderEntry(index: number, time: number): RefusalEntry {
  const message = "two parties seem to take joint keys as this device, so its folder or its key may have been copied";
  const advice =
    "Unless the device was set up again or a disk image was put back, replace it once more than f validators report this (docs/devices/audit-and-clones.md#joint-keys).";
  return { index, time, isProven: true, isRelayed: false, way: "own", code: CODE, message, advice };
}

export const isSecondHolder = ({ code, isProven }: Pick<RefusalEntry, "code" | "isProven">): boolean =>
  code === CODE && isProven;

/**
 * Returns the findings for which more than f members vouch, by device, each with a time that f of them cannot raise.
 * @param latest later entries are ignored
 */
export function confirmedSecondHolders(
  reports: readonly Pick<RecordPage, "entries">[],
  f: number,
  latest: number,
): Map<number, RefusalEntry> {
  const times = new Map<number, number[]>();
  for (const { entries } of reports) {
    const own = entries.map(refusalOf).filter((one) => isSecondHolder(one) && !one.isRelayed && one.time <= latest);
    // Each member counts once for a device.
    for (const [index, time] of new Map(own.map((one) => [one.index, one.time])))
      times.set(index, [...(times.get(index) ?? []), time]);
  }
  const confirmed = new Map<number, RefusalEntry>();
  for (const [index, all] of times) {
    const time = all.toSorted((a, b) => b - a)[f];
    if (time !== undefined) confirmed.set(index, secondHolderEntry(index, time));
  }
  return confirmed;
}
