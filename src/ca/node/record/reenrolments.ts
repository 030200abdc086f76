/**
 * Detects re-enrolments: a device that has had a certificate enrols with another key, which its current key has not
 * authorised (docs/protocol/committee.md, section 2.7). A registrar can cause that alone, so each signer checks it.
 */
import type { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { type CertificateEntry, type Entry, certificateOf, deviceOf, digits, timeOf } from "../../record/entries.js";
import { type Proof, reenrolmentNote } from "../../record/notes.js";
import type { CertificateLog } from "./certificate-log.js";

/** Number of postponed checks in one write. */
const CHECKS_AT_ONCE = 128;
/** Seconds by which a certificate can be dated before one that was signed earlier. */
const BACKDATING_SECONDS = 2 * CLOCK_SKEW_SECONDS;

export interface Enrolment {
  /** The entry of its certificate. */
  readonly entry: Entry;
  readonly fleet: number;
  readonly proof: Proof;
}

export type Reenrolment = Omit<Enrolment, "entry"> & {
  readonly device: number;
  readonly serial: string;
  /** SHA-256 of the SubjectPublicKeyInfo, like `previousFingerprint`. */
  readonly fingerprint: string;
  readonly previousFingerprint: string;
};

export class Reenrolments {
  static readonly SCHEMA = `CREATE TABLE IF NOT EXISTS unchecked (entry TEXT PRIMARY KEY, fleet, proof) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS reenrolled (fleet INTEGER PRIMARY KEY, time INTEGER NOT NULL)`;

  /** Called before the finding is committed, so that a crash repeats a report rather than losing it. */
  onFound: (found: Reenrolment, time: number) => void = () => undefined;
  readonly #store: SqliteStore;
  readonly #certificates: CertificateLog;

  constructor(store: SqliteStore, certificates: CertificateLog) {
    [this.#store, this.#certificates] = [store, certificates];
  }

  /**
   * Checks an enrolment, durably. Call it just before the claim, since a recorded certificate counts as checked.
   * @param isPostponed whether the device's record is still being copied. Refusing instead would stop enrolments for
   *   the length of a handover.
   */
  check(enrolment: Enrolment, isPostponed: boolean, now: number): Promise<void> {
    const { entry, fleet, proof } = enrolment;
    return this.#store.write(() => {
      const recorded = this.#certificates.ofDevice(deviceOf(entry));
      if (recorded.includes(entry)) return;
      if (isPostponed)
        this.#store.statement("INSERT OR IGNORE INTO unchecked VALUES (?, ?, ?)").run(entry, fleet, proof);
      else this.#compare(enrolment, recorded, now);
    });
  }

  /** Makes the postponed checks. @param reach returns the index below which the record is complete */
  async catchUp(reach: () => number, now: number): Promise<void> {
    const sql = `SELECT entry, fleet, proof FROM unchecked WHERE entry < ? ORDER BY entry LIMIT ${CHECKS_AT_ONCE}`;
    const due = () => this.#store.statement(sql).all(digits(reach(), 6)) as Enrolment[];
    while (due().length > 0) {
      await this.#store.write(() => {
        for (const enrolment of due()) {
          this.#compare(enrolment, this.#recordedBefore(certificateOf(enrolment.entry)), now);
          this.#store.statement("DELETE FROM unchecked WHERE entry = ?").run(enrolment.entry);
        }
      });
    }
  }

  /** Returns when this validator last found a re-enrolment in each fleet, in seconds since 1970. */
  latest(): { readonly fleet: number; readonly time: number }[] {
    return this.#store.statement("SELECT fleet, time FROM reenrolled").all() as { fleet: number; time: number }[];
  }

  /** The enrolled key may have renewed since, and dated that certificate back to pass for the previous one. */
  #recordedBefore({ index, key, notBefore }: CertificateEntry): Entry[] {
    const limitOf = (one: Entry): number => notBefore - (certificateOf(one).key === key ? BACKDATING_SECONDS : 0);
    return this.#certificates.ofDevice(index).filter((one) => timeOf(one) <= limitOf(one));
  }

  #compare({ entry, fleet, proof }: Enrolment, earlier: readonly Entry[], now: number): void {
    const { index: device, serial, key: fingerprint } = certificateOf(entry);
    const own = earlier.filter((one) => ["own", "est"].includes(certificateOf(one).way));
    const previousFingerprint = replacedKey(own, fingerprint);
    // A repeated re-enrolment gets the note too. The first may have been an attempt at this signer alone, which no
    // reader accepts.
    const regular = own.filter((one) => !this.#certificates.has(reenrolmentNote(one)));
    if (previousFingerprint ?? replacedKey(regular, fingerprint)) this.#certificates.add([reenrolmentNote(entry)]);
    if (previousFingerprint === undefined) return;
    this.#store.statement("INSERT OR REPLACE INTO reenrolled VALUES (?, ?)").run(fleet, now);
    this.onFound({ fleet, device, proof, serial, fingerprint, previousFingerprint }, now);
  }
}

/** Returns the key of the newest certificate, unless that is `key`. The order within one second is unknown. */
function replacedKey(ascending: readonly Entry[], key: string): string | undefined {
  const newest = ascending.filter((one) => timeOf(one) === timeOf(ascending.at(-1) as Entry));
  const keys = newest.map((one) => certificateOf(one).key);
  return keys.includes(key) ? undefined : keys[0];
}
