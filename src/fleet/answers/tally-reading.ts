/** Brings a fleet's tally up to date with the entries that the members have recorded since its last reading. */
import { renewsCertificateFrom } from "../../ca/record/notes.js";
import { isSecondHolder } from "../../ca/record/second-holder.js";
import { type FleetRecord, type IssuedCertificate, OVERLAP_SECONDS, type RecordAnswer } from "../fleet-record.js";
import type { IndexRange } from "./answers.js";
import { Tally, sizeOf } from "./tally.js";

/** A request for one device costs a member about as much as this many devices in a reading of all. */
const DEVICES_PER_REQUEST = 100;
/** A single member can invent unconfirmed entries, so they cause at most this many requests in a reading. */
const UNCONFIRMED_REQUESTS = 10;
const HOUR = 3_600;

export interface TallyReading {
  readonly record: Pick<FleetRecord, "certificates" | "lastCertificates" | "refusals">;
  /** The fleet's batches, ascending. */
  readonly batches: readonly IndexRange[];
  /** A time before the reading. */
  readonly now: number;
  /** Age of the last reading of all devices at which it is repeated, for entries that have turned up late. */
  readonly sweepSeconds: number;
  onPart(part: RecordAnswer<unknown>): void;
}

/**
 * Returns the present tally. It may change `earlier`, which remains usable after an error.
 * @throws the errors of `FleetRecord`
 */
export async function readTally(reading: TallyReading, earlier: Tally | undefined): Promise<Tally> {
  const { batches, now, sweepSeconds } = reading;
  const isUsable =
    earlier !== undefined &&
    Math.abs(now - earlier.progress.swept) < sweepSeconds &&
    earlier.batches.every(({ from, to }, i) => batches[i]?.from === from && batches[i].to === to);
  return (isUsable ? await continued(reading, earlier) : undefined) ?? swept(reading);
}

async function swept(reading: TallyReading): Promise<Tally> {
  const { batches, now } = reading;
  const tally = new Tally(batches, { read: now, swept: now, partial: null, isDoubted: false, begins: 0 });
  const reader = new Reader(reading, tally);
  await reader.devices({});
  const { isPartial, begins } = reader;
  tally.progress = { ...tally.progress, partial: isPartial ? now - HOUR : null, isDoubted: isPartial, begins };
  return tally;
}

/** Returns undefined if all devices have to be read. */
async function continued(reading: TallyReading, earlier: Tally): Promise<Tally | undefined> {
  const { batches, now } = reading;
  const { progress } = earlier;
  const tally = new Tally(batches, progress, earlier.columns);
  const reader = new Reader(reading, tally);
  // A ledger node that lags shows a batch only after its devices have enrolled.
  const added = batches[earlier.batches.length];
  if (added !== undefined) await reader.devices({ from: added.from });
  const since = Math.min(progress.read, now) - OVERLAP_SECONDS;
  if (!(await reader.changes(since))) return undefined;
  const isDoubted = progress.isDoubted || reader.hasSkipped;
  if (reader.isPartial) {
    tally.progress = { ...progress, read: now, partial: progress.partial ?? since, isDoubted };
    return tally;
  }
  // The pause keeps a member that fails only in long readings from causing one after another.
  if ((isDoubted || reader.begins !== progress.begins) && now >= progress.swept + HOUR) return undefined;
  // A certificate is unconfirmed while one of its t signers is away, so that time is read again, once.
  if (progress.partial !== null && !(await reader.changes(progress.partial))) return undefined;
  tally.progress = {
    ...progress,
    read: now,
    partial: null,
    isDoubted: isDoubted || reader.hasSkipped || reader.isPartial,
  };
  return tally;
}

class Reader {
  /** Whether a member was missing from any answer. */
  isPartial = false;
  /** Whether the history of a device with an unconfirmed entry was left unread. */
  hasSkipped = false;
  begins = 0;
  readonly #reading: TallyReading;
  readonly #tally: Tally;
  #requestsLeft: number;
  #unconfirmedLeft = UNCONFIRMED_REQUESTS;

  constructor(reading: TallyReading, tally: Tally) {
    [this.#reading, this.#tally] = [reading, tally];
    this.#requestsLeft = sizeOf(tally.batches) / DEVICES_PER_REQUEST;
  }

  /** Reads all that counts of a range of devices. */
  async devices(range: Partial<IndexRange>): Promise<void> {
    await this.#certificates(range);
    await this.#refusals(range);
  }

  /** Reads the entries from a time on. @returns false if so many devices need their history that it has given up */
  async changes(since: number): Promise<boolean> {
    const [{ record }, tally] = [this.#reading, this.#tally];
    for await (const part of record.certificates({ since })) {
      const items = this.#itemsOf(part);
      // This comes first: once the tally has a renewal, a repeated reading would no longer find it irregular.
      const irregular = items.filter((one, i) => this.#isIrregular(one, items[i - 1]));
      if (
        !(await this.#singly(
          irregular,
          (one) => !one.isUnconfirmed,
          (range) => this.#certificates(range),
        ))
      )
        return false;
      for (const one of items) {
        tally.addCertificate(one);
        if (one.isReenrolment) tally.addReenrolment(one);
      }
    }
    for await (const part of record.refusals({ since })) {
      const items = this.#itemsOf(part);
      for (const one of items) tally.addRefusal(one);
      // Members find a second holder at different times, so the reports that confirm it may be older.
      const reports = items.filter(isSecondHolder);
      if (
        !(await this.#singly(
          reports,
          (one) => one.isConfirmed,
          (range) => this.#refusals(range),
        ))
      )
        return false;
    }
    return true;
  }

  /**
   * Whether a certificate renews another than its device's previous one. Spans can cross only at such a renewal
   * (ca/record/clones.ts), so no other device needs its history for the warning of a clone.
   */
  #isIrregular({ index, notBefore, details }: IssuedCertificate, before: IssuedCertificate | undefined): boolean {
    if (details?.proof !== "certificate") return false;
    if (before?.index === index) return !renewsCertificateFrom(details, before.notBefore);
    const previous = this.#tally.lastStart(index);
    return previous < notBefore && !renewsCertificateFrom(details, previous);
  }

  async #singly<Item extends { index: number }>(
    items: readonly Item[],
    isConfirmed: (item: Item) => boolean,
    read: (range: IndexRange) => Promise<void>,
  ): Promise<boolean> {
    const devices = new Set(items.filter(isConfirmed).map(({ index }) => index));
    this.#requestsLeft -= devices.size;
    if (this.#requestsLeft < 0) return false;
    for (const { index } of items) {
      if (devices.has(index)) continue;
      if (this.#unconfirmedLeft-- > 0) devices.add(index);
      else this.hasSkipped = true;
    }
    for (const from of devices) await read({ from, to: from + 1 });
    return true;
  }

  async #certificates(range: Partial<IndexRange>): Promise<void> {
    const tally = this.#tally;
    for await (const part of this.#reading.record.lastCertificates(range)) {
      for (const one of this.#itemsOf(part)) tally.addCertificate(one);
      for (const index of part.doubtful ?? []) tally.addDoubt(index);
      for (const [index, { until }] of part.clones ?? []) tally.addClone(index, until);
      for (const one of part.reenrolments ?? part.items) if (one.isReenrolment) tally.addReenrolment(one);
    }
  }

  async #refusals(range: Partial<IndexRange>): Promise<void> {
    for await (const part of this.#reading.record.refusals(range)) {
      for (const { index } of part.items) this.#tally.clearRefusals(index);
      for (const one of this.#itemsOf(part)) this.#tally.addRefusal(one);
    }
  }

  #itemsOf<Item>(part: RecordAnswer<Item>): readonly Item[] {
    this.#reading.onPart(part);
    this.isPartial ||= part.missing.length > 0;
    this.begins = part.begins;
    return part.items;
  }
}
