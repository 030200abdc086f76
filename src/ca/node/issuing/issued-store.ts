/**
 * The serials that this validator has used. It signs at most one certificate of each form for (device, period, k) and
 * for (member, period, k), where k is the counter. A "claim" ties such a serial to the digest of the signed bytes. It
 * is on disk before the signature is sent, so that neither a crash nor a second request leads to another signature.
 * Claims copied from the previous committee have the same effect. They share a database with the record of
 * certificates, so memory does not grow with their number.
 */
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type DeviceSerial, firstKeptPeriod } from "../../core/issuance-rules.js";
import {
  type Entry,
  SERIAL_DIGITS,
  blockingClaim,
  byDevice,
  bytesOf,
  claimOf,
  digits,
  hexOf,
} from "../../record/entries.js";
import type { Gap } from "../../record/gaps.js";
import type { DeviceRange } from "../../record/pages.js";
import { addBareSerials } from "../record/bare-serials.js";
import { type CertificateFacts, CertificateLog, entryOfFacts } from "../record/certificate-log.js";
import {
  ALL_DEVICES,
  EntryTable,
  type Filter,
  type Slice,
  inSlices,
  runForEntries,
  keyOf,
} from "../record/entry-table.js";
import { Reenrolments } from "../record/reenrolments.js";
import { RefusalLog } from "../record/refusal-log.js";
import { type JournalSlice, migrateJournal } from "./journal-migration.js";

/** The two forms of a certificate. A serial can be claimed once for each form. */
export const FORM = { compact: 0, x509: 1 } as const;
export type Form = (typeof FORM)[keyof typeof FORM];

/**
 * The first index under which members' own certificates are recorded, above all device indexes. A member's index adds
 * its position in the order of admission, which never changes.
 */
export const MEMBER_SERIALS = 2 ** 47;

/** Stored claims use the highest bit of k for the form. The bit is free, because quotas are below 2^16. */
export const X509_BIT = 2 ** 31;
/** Seconds between two passes that delete old certificates and refusals. */
export const SWEEP_SECONDS = 6 * 3_600;

/** `own` numbers this validator's signatures in a period from 1, and is 0 for a record that was taken over. */
const SCHEMA = `CREATE TABLE IF NOT EXISTS claims (entry BLOB PRIMARY KEY, own INTEGER NOT NULL DEFAULT 0) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS periods (period INTEGER PRIMARY KEY, signed INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS state (name TEXT PRIMARY KEY, value TEXT NOT NULL);
  ${CertificateLog.SCHEMA}; ${RefusalLog.SCHEMA}; ${Reenrolments.SCHEMA}`;

/** Values that last across restarts. */
export interface IssuedState {
  /** Claims of periods before this one are ignored. */
  readonly firstPeriod: number;
  /** Claims of periods before this one are deleted. */
  readonly sweptPeriod: number;
  /** When old certificates and refusals were last deleted, in seconds since 1970. */
  readonly swept: number;
  readonly recentFrom: number;
  /** Whether there are migrated claims whose serials are not yet among the certificates. */
  readonly lacksSerials: boolean;
  /**
   * The last term of office for which this validator has copied all earlier certificates; undefined before its first
   * term.
   */
  readonly known?: string | null;
  /** The time of the last handover at which certificates were copied. */
  readonly through: number;
  /** The time of the last weekly check (`same-members.ts`), or of the handover from which the first is counted. */
  readonly checked?: number;
  /** The time since which the record of certificates has no gaps other than `gaps`. */
  readonly begins: number | null;
  /** The terms before `through` that too few of their members have reported. */
  readonly gaps: readonly Gap[];
  /** The time up to which this validator has copied the certificates that other members signed. */
  readonly witnessed: number;
  /** Whether this database replaces a damaged one, and is not rebuilt yet. */
  readonly isLost?: boolean;
  /** Last period for which the damaged database can have had claims. */
  readonly lostPeriod?: number;
  /** The time of the loss. Uses of one-time codes before it may be forgotten, since they are not rebuilt. */
  readonly lostAt?: number;
}

const STATE = v.looseObject({
  ...v.each(["firstPeriod", "sweptPeriod", "swept", "recentFrom", "through", "witnessed"], v.number()),
  lacksSerials: v.boolean(),
  known: v.exactOptional(v.nullable(v.string())),
  begins: v.nullable(v.number()),
  gaps: v.array(v.tuple([v.number(), v.number()])),
  isLost: v.exactOptional(v.boolean()),
  ...v.each(["lostPeriod", "lostAt", "checked"], v.exactOptional(v.number())),
});

const FRESH: IssuedState = {
  firstPeriod: 0,
  sweptPeriod: 0,
  swept: 0,
  recentFrom: 0,
  lacksSerials: false,
  through: 0,
  begins: null,
  gaps: [],
  witnessed: 0,
};

/** The mesh parameters that are needed to compute serial numbers. */
export interface SerialRules {
  readonly meshId: Uint8Array;
  readonly periodSeconds: number;
}

/** One page of digests of signed certificates. The next page begins at the device index `end`. */
export interface DigestPage {
  readonly digests: readonly string[];
  readonly end: number;
}

const digestOf = (message: Uint8Array): string => hexOf(nativeSha256(message));
const serialDigits = ({ index, period, k }: DeviceSerial, form: Form): string =>
  digits(index, 6) + digits(period, 6) + digits(k + form * X509_BIT, 4);
/** The least and the greatest key with a prefix. */
const around = (prefix: string): Uint8Array[] => [bytesOf(prefix), bytesOf(prefix.padEnd(98, "f"))];
const periodsFrom = (period: number): Filter => ({ where: "substr(entry, 7, 6) >= ?", values: [keyOf(period)] });

export class IssuedStore {
  /**
   * The database. Other modules keep their tables in it, so that their writes share a disk synchronisation with a
   * claim.
   */
  readonly store: SqliteStore;
  readonly certificates: CertificateLog;
  readonly refusals: RefusalLog;
  readonly reenrolments: Reenrolments;
  readonly #claims: EntryTable;
  /** Claims that wait for their transaction. */
  readonly #waiting = new Set<DeviceSerial>();
  #state: IssuedState;
  #tidying: Promise<void> | undefined;

  private constructor(store: SqliteStore) {
    this.store = store;
    const rows = store.statement("SELECT name, value FROM state").all() as { name: string; value: string }[];
    const damaged = v.damagedFile("issued.sqlite");
    const stored = rows.map(({ name, value }) => [name, v.readJson(v.unknown(), value, damaged)]);
    this.#state = v.read(STATE, { ...FRESH, ...Object.fromEntries(stored) }, damaged);
    this.#claims = new EntryTable(store, "claims", "claims");
    this.certificates = new CertificateLog(store, this.#state.recentFrom);
    this.refusals = new RefusalLog(store);
    this.reenrolments = new Reenrolments(store, this.certificates);
  }

  /**
   * Opens the records in a folder, and migrates its journal if it has one.
   * @throws SwarmkeepError naming the damaged file
   */
  static open(folder: string): Promise<IssuedStore> {
    const path = join(folder, "issued.sqlite");
    return migrateJournal(
      folder,
      path,
      async () => {
        const store = await SqliteStore.open(path, SCHEMA);
        try {
          return new IssuedStore(store);
        } catch (error) {
          await store.close();
          throw error;
        }
      },
      (opened, records) => opened.#copy(records),
    );
  }

  async #copy(records: JournalSlice): Promise<void> {
    if (!this.#state.lacksSerials) await this.remember({ lacksSerials: true });
    await this.store.write(() => {
      for (const { entry, isOwn } of records) if (this.#taken(entry) === undefined) this.#insert(entry, isOwn);
    });
  }

  close(): Promise<void> {
    return this.store.close();
  }

  get state(): IssuedState {
    return this.#state;
  }

  /** Changes values of `state`, durably. */
  async remember(changed: Partial<IssuedState>): Promise<void> {
    await this.store.write(() => {
      const statement = this.store.statement("INSERT OR REPLACE INTO state VALUES (?, ?)");
      for (const [name, value] of Object.entries(changed)) statement.run(name, JSON.stringify(value));
    });
    this.#state = { ...this.#state, ...changed };
  }

  /** Number of stored certificates that this validator helped to sign. */
  get count(): number {
    return this.#signed(this.#state.firstPeriod, Number.MAX_SAFE_INTEGER);
  }

  /** Returns the number of this validator's signatures in a stored period. */
  countOf(period: number): number {
    return this.#signed(Math.max(period, this.#state.firstPeriod), period);
  }

  #signed(first: number, last: number): number {
    const sql = "SELECT coalesce(sum(signed), 0) AS signed FROM periods WHERE period BETWEEN ? AND ?";
    return (this.store.statement(sql).get(first, last) as { signed: number }).signed;
  }

  /**
   * Claims the serial for `message`, durably. A repeated claim for the same bytes succeeds.
   * @param facts of a device's or a server's certificate, for its registrar
   * @param notes stored only with a new claim, so that repeats with other proofs add none
   * @throws SwarmkeepError `serial-taken` with the next free k
   */
  async claim(
    serial: DeviceSerial,
    message: Uint8Array,
    form: Form = FORM.compact,
    facts?: CertificateFacts,
    notes: readonly Entry[] = [],
  ): Promise<void> {
    const entry = serialDigits(serial, form) + digestOf(message);
    const listed = facts === undefined ? [] : [entryOfFacts(serial.index, facts)];
    const waiting = { ...serial };
    failpoint("issued.before-append");
    this.#waiting.add(waiting);
    await this.store
      .write(() => {
        const isNew = !this.#isClaimed(serial, entry);
        if (isNew) this.#insert(entry, true);
        this.certificates.add(isNew ? [...listed, ...notes] : listed);
      })
      .finally(() => this.#waiting.delete(waiting));
    failpoint("issued.after-append");
  }

  /** Checks that `claim` would succeed now, and records nothing. @throws SwarmkeepError `serial-taken` with the next free k */
  expectFree(serial: DeviceSerial, message: Uint8Array, form: Form = FORM.compact): void {
    this.#isClaimed(serial, serialDigits(serial, form) + digestOf(message));
  }

  /**
   * Returns whether exactly this claim is stored. @throws SwarmkeepError `serial-taken` if the serial is claimed for
   * other bytes
   */
  #isClaimed(serial: DeviceSerial, entry: Entry): boolean {
    const taken = this.#taken(entry);
    if (taken === undefined || taken === entry) return taken === entry;
    throw serialTaken(serial, this.nextSerial(serial.index, serial.period));
  }

  /** Returns the last stored entry with the same serial and form. */
  #taken(entry: Entry): Entry | undefined {
    return this.#lastWith(entry.slice(0, SERIAL_DIGITS));
  }

  #lastWith(prefix: string): Entry | undefined {
    const sql = "SELECT lower(hex(entry)) AS found FROM claims WHERE entry BETWEEN ? AND ? ORDER BY entry DESC LIMIT 1";
    return (this.store.statement(sql).get(...around(prefix)) as { found: Entry } | undefined)?.found;
  }

  #insert(entry: Entry, isOwn: boolean): void {
    const counting = "INSERT INTO periods VALUES (?, 1) ON CONFLICT DO UPDATE SET signed = signed + 1 RETURNING signed";
    const period = Number.parseInt(entry.slice(12, 24), 16);
    const own = isOwn ? (this.store.statement(counting).get(period) as { signed: number }).signed : 0;
    this.store.statement("INSERT INTO claims VALUES (?, ?)").run(bytesOf(entry), own);
  }

  /**
   * Takes over claims of the previous committee, durably. A serial that is already claimed for other bytes is blocked:
   * in a smaller committee, the members that have claimed those bytes could be a quorum.
   * @param entries ascending, one for each serial
   */
  inherit(entries: readonly Entry[]): Promise<void> {
    const next = "(SELECT substr(entry, 1, 16) FROM claims WHERE entry > substr(one, 1, 16) ORDER BY entry LIMIT 1)";
    const sql = `INSERT INTO claims (entry) SELECT one FROM given WHERE ${next} IS NOT substr(one, 1, 16)`;
    return inSlices(this.store, entries, (slice) => {
      if (runForEntries(this.store, "claims", slice, sql) === slice.length) return;
      const block = this.store.statement("INSERT OR IGNORE INTO claims (entry) VALUES (?)");
      for (const entry of slice) if (this.#taken(entry) !== entry) block.run(bytesOf(blockingClaim(entry)));
    });
  }

  /**
   * Returns one page of claims, own and inherited, from the beginning of a device range. Claims before `period` are
   * left out.
   */
  page(range: DeviceRange, period: number): Slice {
    return this.#claims.page(range, periodsFrom(Math.max(period, this.#state.firstPeriod)));
  }

  /** Returns up to `limit` claims from a period on that follow `entry`, which may be empty. */
  after(entry: Entry, limit: number, period: number): readonly Entry[] {
    return this.#claims.after(entry, limit, periodsFrom(Math.max(period, this.#state.firstPeriod)));
  }

  /** Returns whether this validator has signed `message` for the device in a stored period, with any serial. */
  hasSigned(index: number, message: Uint8Array): boolean {
    const sql = "SELECT 1 FROM claims WHERE entry >= ? AND entry < ? AND own > 0 AND substr(entry, 17) = ? LIMIT 1";
    const from = bytesOf(digits(index, 6) + digits(this.#state.firstPeriod, 6));
    return this.store.statement(sql).get(from, keyOf(index + 1), bytesOf(digestOf(message))) !== undefined;
  }

  /** Returns whether a serial is claimed for these bytes, here or by an earlier committee. */
  hasClaim(serial: DeviceSerial, message: Uint8Array, form: Form = FORM.x509): boolean {
    const entry = serialDigits(serial, form) + digestOf(message);
    return serial.period >= this.#state.firstPeriod && this.#taken(entry) === entry;
  }

  /** Returns the claimed serials of a device's X.509 certificates, in ascending order of period and k. */
  claimedSerials(index: number): DeviceSerial[] {
    const claims = this.#claims.ofDevice(index).map(claimOf);
    return claims.filter(({ k }) => k >= X509_BIT).map(({ period, k }) => ({ index, period, k: k - X509_BIT }));
  }

  /** Returns the first k of a device in a period from which no certificate of either form is recorded. */
  nextSerial(index: number, period: number): number {
    let next = 0;
    for (const form of Object.values(FORM)) {
      // Dropping the last two bytes of k leaves a prefix that selects the device, the period and the form.
      const last = this.#lastWith(serialDigits({ index, period, k: 0 }, form).slice(0, -4));
      if (last !== undefined) next = Math.max(next, (claimOf(last).k % X509_BIT) + 1);
    }
    for (const one of this.#waiting) if (one.index === index && one.period === period) next = Math.max(next, one.k + 1);
    return next;
  }

  /**
   * Yields SHA-256 of the first `count` messages that this validator signed in a period, as hexadecimal text in order of
   * device and k. Later signatures do not change the result.
   * @param from the first device
   */
  async *digests(period: number, count: number, from = 0): AsyncGenerator<DigestPage> {
    if (count === 0 || this.countOf(period) === 0) return;
    const filter = { where: "substr(entry, 7, 6) = ? AND own BETWEEN 1 AND ?", values: [keyOf(period), count] };
    for await (const { entries, end } of this.#claims.pages({ ...ALL_DEVICES, from }, filter))
      yield { digests: entries.map((one) => one.slice(SERIAL_DIGITS)), end };
  }

  /**
   * Closes the periods before `period`, for which nothing more is signed. `tidy` deletes their rows once the time that
   * it is given has passed them too.
   */
  async forgetBefore(period: number): Promise<void> {
    if (period > this.#state.firstPeriod) await this.remember({ firstPeriod: period });
  }

  /**
   * Runs due maintenance: adds the serials of migrated claims to the record, and deletes expired rows. Concurrent
   * calls share one run.
   */
  tidy(now: number, rules: SerialRules): Promise<void> {
    return (this.#tidying ??= this.#tidy(now, rules).finally(() => (this.#tidying = undefined)));
  }

  async #tidy(now: number, rules: SerialRules): Promise<void> {
    const { firstPeriod, sweptPeriod, swept, lacksSerials } = this.#state;
    await this.certificates.forgetRecent(now, (recentFrom) => this.remember({ recentFrom }));
    if (lacksSerials) {
      for await (const { entries } of this.#claims.pages(ALL_DEVICES)) await this.listSerials(entries, rules);
      await this.remember({ lacksSerials: false });
    }
    // Rows are deleted only if `now` agrees that their period is over. If the ledger's time was wrong, they still
    // prevent a second use of a serial.
    const firstKept = Math.min(firstPeriod, firstKeptPeriod(now, rules.periodSeconds));
    if (sweptPeriod < firstKept) {
      await this.#claims.removeAll({ where: "substr(entry, 7, 6) < ?", values: [keyOf(firstKept)] });
      await this.store.write(() => this.store.statement("DELETE FROM periods WHERE period < ?").run(firstKept));
      await this.remember({ sweptPeriod: firstKept });
    }
    if (Math.abs(now - swept) < SWEEP_SECONDS) return;
    await this.certificates.forget(now);
    await this.refusals.forget(now);
    await this.remember({ swept: now });
  }

  /** Adds the serials of claims without details to the certificates. @param claims ascending */
  async listSerials(claims: readonly Entry[], { meshId, periodSeconds }: SerialRules): Promise<void> {
    const list = (own: readonly Entry[]): void => {
      const records = own.map(claimOf).filter(({ index }) => index < MEMBER_SERIALS);
      const serials = records.map((one) => ({ ...one, k: one.k % X509_BIT }));
      addBareSerials(this.certificates, serials, meshId, periodSeconds);
    };
    await Promise.all(byDevice(claims).map((own) => this.store.write(() => list(own))));
  }
}

/**
 * Error for a serial that was already used for another certificate. Causes: the device lost the record of its last
 * request (`request.json`, an old backup) and asks with other times or another key; it runs twice; or it was served by
 * the previous committee. It continues with `next` by itself (`src/device/mesh/refusals.ts`), and the number is lost
 * from its quota.
 */
function serialTaken({ index, period, k }: DeviceSerial, next: number): SwarmkeepError {
  return new SwarmkeepError(
    `another certificate was already signed for device ${index}, period ${period}, number ${k}`,
    {
      kind: "refused",
      code: "serial-taken",
      advice:
        "Do nothing if it happens once: the agent repeats the request with the next number, as other clients have to. It happens after a device lost the record of its last request, and after a change of the committee. If it repeats, two copies of the device run: stop one.",
      details: { next },
    },
  );
}

/** Claims the serial of an X.509 certificate, permanently. */
export function claimCertificate(
  issued: IssuedStore,
  serial: DeviceSerial,
  tbs: Uint8Array,
  facts?: CertificateFacts,
): () => Promise<void> {
  return () => issued.claim(serial, tbs, FORM.x509, facts);
}
