/**
 * The certificates that a member helped to sign or took over, for registrars (docs/protocol/committee.md, section
 * 2.7).
 */
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { subjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import type { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import { suggestsClone } from "../../record/clones.js";
import {
  type Entry,
  NOTE_START,
  RECORD_KEPT,
  type Way,
  byDevice,
  certificateEntry,
  deviceOf,
  expiryOf,
  hearsayOf,
  hexOf,
  isMark,
  isNote,
  lastOf,
  timeOf,
  twinEndMark,
} from "../../record/entries.js";
import {
  REVOCATION_START,
  type RevocationNote,
  detailsIn,
  isReenrolmentNote,
  isRequestNote,
  revocationNote,
  twinNote,
} from "../../record/notes.js";
import { type DeviceRange, LAST_SHOWN, PAGE_BYTES } from "../../record/pages.js";
import { ALL_DEVICES, EntryTable, type Filter, type Slice, inSlices, keyOf, timeFrom } from "./entry-table.js";

/** Seconds for which entries are also stored in the small table `recent`, so that polling needs no full scan. */
const RECENT_SECONDS = 600;
/** Number of requests for its revocation that are noted for a device, which need not submit any of them. */
const NOTED_REQUESTS = 4;
/** `isNote` in SQL. */
const IS_NOTE = `substr(entry, 33, 5) >= x'${NOTE_START}0' AND substr(entry, 65) = x'04'`;
const NO_NOTES: Filter = { where: `NOT (${IS_NOTE})`, values: [] };
const REVOCATION_NOTES: Filter = { where: `substr(entry, 33, 5) = x'${REVOCATION_START}'`, values: [] };

/** The fields of a certificate that the record keeps. */
export interface CertificateFacts {
  readonly way: Exclude<Way, "unknown">;
  /** 16 bytes; in X.509 without its leading zeros. */
  readonly serial: Uint8Array;
  readonly key: CertifiedKey;
  readonly notBefore: number;
  readonly expires: number;
}

/** Returns the SHA-256 of a key's SubjectPublicKeyInfo, in hexadecimal digits. */
export const fingerprintOf = (key: CertifiedKey): string => hexOf(nativeSha256(subjectPublicKeyInfo(key)));

export function entryOfFacts(index: number, { way, serial, key, notBefore, expires }: CertificateFacts): Entry {
  return certificateEntry({
    index,
    notBefore,
    expires,
    serial: hexOf(serial).padStart(32, "0").slice(-32),
    key: fingerprintOf(key),
    way,
  });
}

/** Whether a device's two newest certificates begin in the same second. */
function endsInTie(own: readonly Entry[]): boolean {
  const [before, last] = lastOf(own, 2).filter((entry) => !isMark(entry));
  return before !== undefined && last !== undefined && timeOf(before) === timeOf(last);
}

export class CertificateLog {
  static readonly SCHEMA = `CREATE TABLE IF NOT EXISTS certificates (entry BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS recent (entry BLOB PRIMARY KEY) WITHOUT ROWID`;

  readonly #store: SqliteStore;
  readonly #all: EntryTable;
  readonly #recent: EntryTable;
  /** Time from which all entries are in `recent`. */
  #recentFrom: number;

  /** @param recentFrom the last result of `forgetRecent`; 0 before the first */
  constructor(store: SqliteStore, recentFrom: number) {
    this.#store = store;
    this.#all = new EntryTable(store, "certificates", "certificates", IS_NOTE);
    this.#recent = new EntryTable(store, "recent", "certificates", IS_NOTE);
    this.#recentFrom = recentFrom;
  }

  /** Adds entries for which this member vouches. Must be called within a database write. */
  add(entries: readonly Entry[]): void {
    this.#insert(entries);
    const doubts = entries.filter((entry) => !isMark(entry)).map(hearsayOf);
    this.#all.remove(doubts);
    this.#recent.remove(doubts.filter((entry) => timeOf(entry) >= this.#recentFrom));
  }

  /**
   * Stores entries copied from other members. Unconfirmed entries are marked as hearsay, so that this member does not
   * vouch for them. Otherwise copying could make a certificate look issued although too few members signed it.
   */
  takeOver(entries: readonly Entry[], isSigned: (entry: Entry) => boolean): Promise<void> {
    return inSlices(this.#store, entries, (slice) => {
      const isSure = (entry: Entry): boolean => isMark(entry) || isSigned(entry);
      const doubtful = slice.filter((entry) => !isSure(entry) && !this.ofDevice(deviceOf(entry)).includes(entry));
      this.#insert([...doubtful, ...doubtful.map(hearsayOf)]);
      this.add(slice.filter(isSure));
    });
  }

  #insert(entries: readonly Entry[]): void {
    this.#all.add(entries);
    this.#recent.add(entries.filter((entry) => timeOf(entry) >= this.#recentFrom));
  }

  store(entries: readonly Entry[]): Promise<void> {
    return inSlices(this.#store, entries, (slice) => this.add(slice));
  }

  /**
   * Adds a "mark", an extra entry which notes that a certificate got a twin or went to a CoAP gateway. Write errors are
   * ignored, since the certificate's own entry is not affected.
   * @param twinEnd the first second after the validity of the twin's issuer
   */
  mark(index: number, facts: CertificateFacts & { readonly way: "coap" | "twin" }, twinEnd?: number): void {
    const entry = entryOfFacts(index, facts);
    const marks = facts.way === "twin" ? [entry, twinNote(entry)] : [entry];
    if (twinEnd !== undefined) marks.push(twinEndMark(entry, twinEnd));
    // A mark is only a hint, so it shares the disk synchronisation of the next certificate.
    this.#store.writeUnsynced(() => this.add(marks)).catch(() => undefined);
  }

  /** Notes a revocation for the registrar. Nothing waits for the write, since a full disk must not delay a revocation. */
  noteRevocation(note: RevocationNote): void {
    const write = (): void => {
      const earlier = note.kind === "certificate" ? [] : this.#all.ofDevice(note.index, REVOCATION_NOTES);
      const surplus = earlier.filter(isRequestNote).slice(0, 1 - NOTED_REQUESTS);
      this.#all.remove(surplus);
      this.#recent.remove(surplus);
      this.add([revocationNote(note)]);
    };
    this.#store.write(write).catch(() => undefined);
  }

  /**
   * Notes the serial of a certificate that began before the present term, durably. Handovers select entries by their
   * time, so they would skip the certificate's own entry, and later CRLs would omit it.
   */
  markLate(index: number, facts: CertificateFacts, termStart: number): Promise<void> {
    return this.store([hearsayOf(entryOfFacts(index, { ...facts, notBefore: termStart }))]);
  }

  /** Returns a device's certificates and marks. Notes are left out, since a certificate can have over a hundred. */
  ofDevice(index: number): readonly Entry[] {
    return this.#all.ofDevice(index, NO_NOTES);
  }

  /** Whether a kept certificate of a device has this scope. Those of its ACME credentials belong to servers. */
  hasScope(index: number, scope: string): boolean {
    const entries = this.#all.ofDevice(index);
    const detailsOf = detailsIn(entries);
    return entries.some((entry) => {
      const details = isMark(entry) ? undefined : detailsOf(entry);
      return details?.scope === scope && details.proof !== "acme-credential";
    });
  }

  has(entry: Entry): boolean {
    return this.#all.has(entry);
  }

  hasAny(range: DeviceRange): boolean {
    return this.#all.hasAny(range);
  }

  page(range: DeviceRange, since: number): Slice {
    if (since === 0) return this.#all.page(range);
    return (since >= this.#recentFrom ? this.#recent : this.#all).page(range, timeFrom(since));
  }

  /**
   * Returns a large page of the entries whose time is `since` or later, and before `until`. Those within a day of their
   * deletion are left out, since members delete at different times.
   */
  between(range: DeviceRange, since: number, until: number): Slice {
    const where = "substr(entry, 7, 5) >= ? AND substr(entry, 7, 5) < ? AND substr(entry, 12, 5) >= ?";
    const values = [since, until, Math.max(0, until - RECORD_KEPT.seconds + 86_400)].map((time) => keyOf(time, 5));
    return this.#all.page(range, { where, values }, 4 * PAGE_BYTES);
  }

  withSerial(range: DeviceRange, serial: Uint8Array): Slice {
    return this.#all.page(range, { where: "substr(entry, 17, 16) = ?", values: [serial] });
  }

  /**
   * Returns the newest few certificates of each device. One would not be enough: too few members may have signed the
   * newest, so that it was never issued. A device that is re-enrolled or may be cloned is shown with all entries, as
   * is one whose newest certificates only their notes put in order.
   */
  last(range: DeviceRange): Slice {
    const { entries, end } = this.#all.page(range, undefined, 8 * PAGE_BYTES);
    const shown = (own: readonly Entry[]): readonly Entry[] =>
      own.some(isReenrolmentNote) || suggestsClone(own) || endsInTie(own)
        ? own
        : lastOf(own, LAST_SHOWN).filter((entry) => !isNote(entry));
    return { entries: byDevice(entries).flatMap(shown), end };
  }

  /** Deletes the certificates whose retention has passed. */
  async forget(now: number): Promise<void> {
    const isOver = (entry: Entry): boolean => expiryOf(entry) + RECORD_KEPT.seconds < now;
    for await (const { entries } of this.#all.pages(ALL_DEVICES)) {
      const earlier = byDevice(entries).flatMap((own) =>
        own.slice(0, own.length - lastOf(own, RECORD_KEPT.lastCertificates).length),
      );
      await inSlices(this.#store, earlier.filter(isOver), (slice) => this.#all.remove(slice));
    }
  }

  /** Trims the table `recent`. @param remember persists the table's new start time before older rows are deleted */
  async forgetRecent(now: number, remember: (from: number) => Promise<void>): Promise<void> {
    const from = now - RECENT_SECONDS;
    if (from < this.#recentFrom + RECENT_SECONDS) return;
    await remember(from);
    this.#recentFrom = from;
    await this.#recent.removeAll({ where: "substr(entry, 7, 5) < ?", values: [keyOf(from, 5)] });
  }
}
