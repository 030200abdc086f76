/** Reads the content of a member's report for a CRL from its record of certificates. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { Pace } from "../../../base/runtime/pace.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { periodsOf } from "../../core/crl.js";
import { type Reported, ordinalOf, reportedBy } from "../../core/crl-reports.js";
import { CrlRoom, type FittedEntries } from "../../core/crl-room.js";
import { firstKeptPeriod } from "../../core/issuance-rules.js";
import { type SerialOf, meshSerials } from "../../core/mesh-serials.js";
import { periodAt, slack, spanOf } from "../../core/periods.js";
import { type Entry, byDevice, certificateOf, deviceOf, isMark, isNote } from "../../record/entries.js";
import { type Gap, overlapOf } from "../../record/gaps.js";
import type { DeviceRange } from "../../record/pages.js";
import type { IssuedStore } from "../issuing/issued-store.js";
import type { Carried } from "./carried-serials.js";
import { type HeadDevice, type ListedDevices, WORD_DEVICES, dropOrderOf } from "./listed-devices.js";

/**
 * Up to this many listed devices of a word are read one by one. If 1 % of a fleet is revoked, nearly every word has one,
 * so whole words would amount to the whole record for each head.
 */
const READ_SINGLY = 32;

/** The part of the previous committee's record that a member has read ahead of the handover. */
export interface ReadAhead extends Pick<MemberRecord, "gaps"> {
  /** Returns the positions of a device's certificates that have been read. */
  positionsOf(device: HeadDevice): readonly number[];
  /** Returns whether these are all outside `gaps`. */
  hasRead(device: HeadDevice): boolean;
}

export interface MemberRecord {
  readonly meshId: Uint8Array;
  readonly issued: Pick<IssuedStore, "store" | "certificates">;
  /** The times for which the record may lack certificates. */
  readonly gaps: readonly Gap[];
  readonly ahead?: ReadAhead | undefined;
  /** Limits what the gaps can hide. */
  readonly carried?: Carried | undefined;
}

/** Returns the serials that a member cannot deny: those in its record, and all that a gap in the record could hide. */
export async function recordedSerials(
  listed: ListedDevices,
  { meshId, issued, gaps, ahead, carried }: MemberRecord,
  room = new CrlRoom(),
): Promise<FittedEntries & Reported> {
  // Wait for the claims that were queued before this member learned of a revocation.
  await issued.store.writeUnsynced(() => undefined);
  const [inGap, serialOf] = [gapFinder(listed), meshSerials(meshId, nativeSha256)];
  const recorded: number[] = [];
  const pace = new Pace("urgent");
  for await (const word of listed.words()) {
    const whole = { from: word * WORD_DEVICES, to: (word + 1) * WORD_DEVICES };
    if (gaps.length === 0 && !issued.certificates.hasAny(whole)) continue;
    const devices = await listed.inWord(word);
    const entriesOf = wordReader(issued, whole, devices.length);
    for (const device of devices) {
      const { index, registrar } = device;
      const [sure, doubtful] = [dropOrderOf(device, "recorded"), dropOrderOf(device, "gap")];
      if (room.isFull(registrar, sure)) continue;
      await pace.step();
      const used = positionsOf(entriesOf(index), device, listed, serialOf);
      for (const position of ahead?.positionsOf(device) ?? []) used.add(position);
      for (const position of used) {
        room.add(registrar, sure, ordinalOf(index, position));
        recorded.push(ordinalOf(index, position));
      }
      if (room.isFull(registrar, doubtful)) continue;
      const possible = carried?.(device);
      if (possible?.length === 0) continue;
      // The reading can end during this loop, and add gaps.
      for (const gap of ahead?.hasRead(device) ? overlapOf(gaps, ahead.gaps) : gaps) {
        for (const position of await inGap(device, gap)) {
          if (possible?.includes(position) === false) continue;
          if (!used.has(position)) room.add(registrar, doubtful, ordinalOf(index, position));
          used.add(position);
        }
      }
    }
  }
  const fitted = room.fit();
  return { ...fitted, recorded: reportedBy(2, [fitted.ordinals, Float64Array.from(recorded).sort()]) };
}

/**
 * Returns a function that gives the entries of a word's device. At most one page is read in bulk, since a fleet can give
 * a word millions of notes.
 */
function wordReader(
  { certificates }: MemberRecord["issued"],
  word: DeviceRange,
  listed: number,
): (index: number) => readonly Entry[] {
  const { entries, end } = listed > READ_SINGLY ? certificates.page(word, 0) : { entries: [], end: word.from };
  const paged = new Map(byDevice(entries).map((own) => [deviceOf(own[0] as Entry), own]));
  return (index) => (index < end ? (paged.get(index) ?? []) : certificates.ofDevice(index));
}

/** Returns the positions of a device's unexpired certificates. The record has their serials, but not period and k. */
export function positionsOf(
  entries: readonly Entry[],
  device: HeadDevice,
  { head, times }: ListedDevices,
  serialOf: SerialOf,
): Set<number> {
  const { index, periods, quota } = device;
  const [open, likely, found] = [new Set<string>(), new Set<number>(), new Set<number>()];
  for (const entry of entries) {
    // The note of a revocation may have a digest as its serial, for which all positions would be searched.
    if (isNote(entry)) continue;
    const { serial, notBefore, expires, way } = certificateOf(entry);
    if ((way !== "unknown" || isMark(entry)) && expires + slack(times) <= head.issued) continue;
    open.add(serial);
    likely.add(periods.indexOf(periodAt(notBefore, times, spanOf(device, times, expires - notBefore))));
  }
  likely.delete(-1);
  const search = (among: readonly number[]): void => {
    for (let k = 0; k < quota && open.size > 0; k++) {
      for (const at of among) {
        if (open.delete(bytesToHex(serialOf(index, periods[at] as number, k)))) found.add(at * quota + k);
      }
    }
  };
  search([...likely]);
  // A certificate can begin just outside its period.
  if (open.size > 0) search([...periods.keys()].filter((at) => !likely.has(at)));
  return found;
}

/** Returns a function that lists the positions that a device can have used in a gap, since its registration. */
function gapFinder({ ledger, head, times }: ListedDevices): (device: HeadDevice, gap: Gap) => Promise<number[]> {
  const registrations = new Map<number, number>();
  return async (device, [start, until]) => {
    // A handover rounds a record's beginning down to a period, and a migrated record has no expiry times for two periods.
    const end = until + (start === 0 ? 2 * times.certificatePeriodSeconds : 0) + CLOCK_SKEW_SECONDS;
    const { periods, quota, registeredIn } = device;
    // The ledger node may have pruned the block.
    const registered = registrations.get(registeredIn) ?? (await ledger.timeOf(registeredIn).catch(() => 0));
    registrations.set(registeredIn, registered);
    if (registered > end) return [];
    // A committee also completes certificates of the period before its term.
    const first = Math.max(
      periodAt(registered - CLOCK_SKEW_SECONDS, times),
      firstKeptPeriod(start - slack(times), times.certificatePeriodSeconds),
    );
    return periodsOf({ ...device, since: Math.min(device.since, end) }, head.issued, times)
      .filter((period) => period >= first)
      .flatMap((period) => Array.from({ length: quota }, (_, k) => periods.indexOf(period) * quota + k));
  };
}
