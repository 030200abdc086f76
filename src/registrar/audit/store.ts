/**
 * The database of the audit record, `audit/audit.sqlite`. Only one process can have it open, so the daemon and commands
 * open it for a page at a time, under the lock of its folder. Every write can be repeated, so a collection that was
 * interrupted, or runs twice, loses and doubles nothing. The table `entries` has all that `PackedIssuances` lacks.
 */
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { takeLock, whileLocked } from "../../base/runtime/lock.js";
import { SqliteStore, isBeingCopied } from "../../base/runtime/sqlite-store.js";
import type { Value } from "../../base/runtime/sqlite.js";
import type { AuditFilter, AuditGap, Certified, StoredEntry } from "./entries.js";
import { type AuditFolder, type Order, takeOrders } from "./orders.js";
import { PackedIssuances, isPackable } from "./packed-issuances.js";

export const DEFAULT_RETENTION_SECONDS = 400 * 86_400;
/** Longer than a backup can postpone a turn. */
const WAIT_MILLISECONDS = 660_000;
const ROWS_PER_WRITE = 256;
/** A transaction is attributed only to an order of this many seconds before it. */
const ORDER_SECONDS = 86_400;

const CERTIFIED = ["certificate", "expires", "key", "scope", "commonName", "serialNumber", "names"] as const;
const FIELDS = [
  ...(["type", "time", "fleet", "device", "orderedBy", "proof", "protocol", "isConfirmed"] as const),
  ...CERTIFIED,
  ...(["reason", "account", "transaction"] as const),
];
/** Fields that a later reading may supply. None is ever replaced. */
const COMPLETED = ["orderedBy", "proof", "scope", "commonName", "serialNumber", "names", "reason", "account"] as const;
const columns = (names: readonly string[]): string => names.map((name) => `"${name}"`).join();
const ENDS = "max(time, coalesce(expires, 0))";
/** A certificate whose names are unknown has no proof either. */
const IS_INCOMPLETE = "type = 'issuance' AND proof IS NULL";

const SCHEMA = `CREATE TABLE IF NOT EXISTS entries (id, ${columns(FIELDS)});
  CREATE UNIQUE INDEX IF NOT EXISTS byTime ON entries (time, device, id);
  CREATE INDEX IF NOT EXISTS byDevice ON entries (device, time, id);
  CREATE INDEX IF NOT EXISTS byEnd ON entries (${ENDS});
  CREATE INDEX IF NOT EXISTS incomplete ON entries (fleet, time) WHERE ${IS_INCOMPLETE};
  CREATE TABLE IF NOT EXISTS orders (device, action, reference, block, time, orderedBy,
    PRIMARY KEY (device, action, reference, block)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS byAge ON orders (time) WHERE action != 'acme-credential';
  CREATE TABLE IF NOT EXISTS gaps (fleet, reason, time, until);
  CREATE TABLE IF NOT EXISTS progress (fleet PRIMARY KEY, certificates, swept, block, blockTime);
  CREATE TABLE IF NOT EXISTS settings (name PRIMARY KEY, value);
  ${PackedIssuances.SCHEMA}`;

const INSERT = `INSERT INTO entries VALUES (?${",?".repeat(FIELDS.length)}) ON CONFLICT DO UPDATE
  SET isConfirmed = max(isConfirmed, excluded.isConfirmed),
    ${COMPLETED.map((name) => `${name} = coalesce(${name}, excluded.${name})`).join()}
  WHERE excluded.isConfirmed > isConfirmed
    OR ${COMPLETED.map((name) => `(${name} IS NULL AND excluded.${name} IS NOT NULL)`).join(" OR ")}`;

/** The stored device of an entry that has none, since SQL neither compares nor deduplicates nulls. */
export const NO_DEVICE = -1;

/** How far a fleet has been collected. */
export interface Progress {
  readonly fleet: number;
  /** When the last complete reading of the members began. */
  readonly certificates: number;
  /** When the last reading of all that they keep began. */
  readonly swept: number;
  /** The last block that was read, and its time. */
  readonly block: number;
  readonly blockTime: number;
}

/** Returns the time until which a fleet has been collected. */
export const collectedUntil = ({ certificates, blockTime }: Progress): number => Math.min(certificates, blockTime);

type Row = Record<string, Value>;

const listOf = (names: Value | undefined): string[] | null => (typeof names === "string" ? names.split(" ") : null);

const entryOf = (row: Row): StoredEntry =>
  ({ ...row, isConfirmed: row["isConfirmed"] === 1, names: listOf(row["names"]) }) as unknown as StoredEntry;

const inOrder = (a: StoredEntry, b: StoredEntry): number =>
  a.time - b.time || a.device - b.device || Number(a.id > b.id) - Number(a.id < b.id);

export class AuditStore {
  readonly #store: SqliteStore;
  readonly #packed: PackedIssuances;

  private constructor(store: SqliteStore) {
    this.#store = store;
    this.#packed = new PackedIssuances(store);
  }

  /**
   * Waits for its turn, and runs `work` on the database, into which it has moved all notes of orders.
   * @throws SwarmkeepError `folder-locked`, `database-failed`, and file errors; the signal's reason
   */
  static async use<T>(
    folder: AuditFolder,
    work: (store: AuditStore) => Promise<T> | T,
    signal?: AbortSignal,
  ): Promise<T> {
    const path = folder.file("audit", "audit.sqlite");
    await makeFolder(folder.file("audit"));
    // Closing the database changes its file, so a backup of a large one would never find it unchanged.
    const turn = () => (isBeingCopied(path) ? Promise.reject(backupRuns(path)) : takeLock(folder.file("audit")));
    const lock = await whileLocked(turn, WAIT_MILLISECONDS, signal);
    try {
      const store = new AuditStore(await SqliteStore.open(path, SCHEMA));
      try {
        await takeOrders(folder, (order) => store.#addOrder(order));
        return await work(store);
      } finally {
        await store.#store.close();
      }
    } finally {
      await lock.release();
    }
  }

  #all(sql: string, ...values: Value[]): Row[] {
    return this.#store.statement(sql).all(...values) as Row[];
  }

  #run(sql: string, ...values: Value[]): number {
    return Number((this.#store.statement(sql).run(...values) as { changes: number }).changes);
  }

  #addOrder({ action, orderedBy, time, block, devices }: Order): Promise<void> {
    const sql = "INSERT OR REPLACE INTO orders VALUES (?, ?, ?, ?, ?, ?)";
    return this.#store.write(() => {
      for (const [device, reference] of devices) this.#run(sql, device, action, reference, block, time, orderedBy);
    });
  }

  /** Returns who has given out a code or a credential, or has posted a version of a fleet's shards. */
  giverOf(device: number, action: string, reference: string): string | null {
    const sql = "SELECT orderedBy FROM orders WHERE device = ? AND action = ? AND reference = ?";
    return (this.#all(sql, device, action, reference)[0]?.["orderedBy"] as string | undefined) ?? null;
  }

  /** Returns the author of the last such order before a block. */
  ordererOf({ device, type, time }: Pick<StoredEntry, "device" | "type" | "time">, block: number): string | null {
    const sql = `SELECT orderedBy FROM orders WHERE device = ? AND action = ? AND reference = '' AND block < ? AND time > ?
      ORDER BY block DESC LIMIT 1`;
    return (this.#all(sql, device, type, block, time - ORDER_SECONDS)[0]?.["orderedBy"] as string | undefined) ?? null;
  }

  /** Returns the content of a device's last certificate until a time, or of that with a serial. */
  certified(device: number, time: number, serial: string | null = null): Certified | undefined {
    const sql = `SELECT * FROM entries WHERE device = ? AND time <= ? AND type = 'issuance'
      AND (certificate = ? OR ? IS NULL AND isConfirmed) ORDER BY time DESC LIMIT 1`;
    const whole = this.#all(sql, device, time, serial, serial).map(entryOf);
    const last = whole
      .concat(this.#packed.last(device, time, serial) ?? [])
      .sort(inOrder)
      .at(-1);
    return last && (Object.fromEntries(CERTIFIED.map((name) => [name, last[name]])) as Certified);
  }

  /** Returns whether a revocation or a hold repeats one that is in force at its time. */
  isInForce({ fleet, device, type, time }: Pick<StoredEntry, "fleet" | "device" | "type" | "time">): boolean {
    const sql = `SELECT type FROM entries WHERE device = ? AND time <= ? AND fleet = ? AND type IN (?, ?)
      ORDER BY time DESC, id DESC LIMIT 1`;
    return this.#all(sql, device, time, fleet, type, type === "hold" ? "release" : type)[0]?.["type"] === type;
  }

  /**
   * Adds entries durably. @param entryOf runs in the transaction, so it sees the entries before it
   * @param cutoff entries that have ended before this time are left out
   */
  async add<T>(items: readonly T[], entryOf: (item: T) => StoredEntry | undefined, cutoff: number): Promise<void> {
    const insert = (item: T): void => {
      const entry = entryOf(item);
      if (entry === undefined || Math.max(entry.time, entry.expires ?? 0) < cutoff) return;
      this.#add(entry);
    };
    const slices = Array.from({ length: Math.ceil(items.length / ROWS_PER_WRITE) }, (_, i) =>
      items.slice(i * ROWS_PER_WRITE, (i + 1) * ROWS_PER_WRITE),
    );
    await Promise.all(slices.map((slice) => this.#store.write(() => slice.forEach(insert))));
    failpoint("audit.entries-stored");
  }

  #add(entry: StoredEntry): void {
    const packed = entry.type === "issuance" ? this.#packed.at(entry) : undefined;
    if (packed?.id === entry.id) {
      if (!COMPLETED.some((name) => packed[name] === null && entry[name] !== null)) return;
      // This is rare, so the entry moves to the table that can complete it.
      this.#packed.remove(packed);
      this.#addWhole(packed);
    } else if (packed === undefined && isPackable(entry)) {
      const sql = "SELECT 1 FROM entries WHERE time = ? AND device = ? AND id = ?";
      if (this.#all(sql, entry.time, entry.device, entry.id).length === 0) return this.#packed.add(entry);
    }
    this.#addWhole(entry);
  }

  #addWhole(entry: StoredEntry): void {
    const row = { ...entry, isConfirmed: Number(entry.isConfirmed), names: entry.names?.join(" ") ?? null };
    this.#run(INSERT, entry.id, ...FIELDS.map((name) => row[name]));
  }

  /** See `PackedIssuances`. */
  unsharedPart(): number {
    return this.#packed.unsharedPart();
  }

  progress(): Progress[] {
    return this.#all("SELECT * FROM progress ORDER BY fleet") as unknown as Progress[];
  }

  /** Stores progress together with the gaps that it passes over. Overlapping gaps of one reason are joined. */
  advance({ fleet, certificates, swept, block, blockTime }: Progress, gaps: readonly AuditGap[] = []): Promise<void> {
    const overlapping = "fleet = ? AND reason = ? AND until >= ? AND time <= ?";
    return this.#store.write(() => {
      for (const { reason, time, until } of gaps) {
        const joined = this.#all(`DELETE FROM gaps WHERE ${overlapping} RETURNING *`, fleet, reason, time, until);
        const times = [time, until, ...joined.flatMap((gap) => [gap["time"], gap["until"]] as number[])];
        this.#run("INSERT INTO gaps VALUES (?, ?, ?, ?)", fleet, reason, Math.min(...times), Math.max(...times));
      }
      this.#run("INSERT OR REPLACE INTO progress VALUES (?, ?, ?, ?, ?)", fleet, certificates, swept, block, blockTime);
    });
  }

  /** Ends the collection of a fleet that another registrar has taken, with a gap for the time since the last one. */
  end(progress: Progress, now: number): Promise<void> {
    const { fleet } = progress;
    return this.#store.write(() => {
      this.#run("INSERT INTO gaps VALUES (?, 'transferred', ?, ?)", fleet, collectedUntil(progress), now);
      this.#run("DELETE FROM progress WHERE fleet = ?", fleet);
    });
  }

  /** Returns the stored gaps, and one for each fleet and day with incomplete entries, which ends when they are completed. */
  gaps(): AuditGap[] {
    const rows = this.#all(`SELECT 'gap' AS type, time, until, fleet, reason FROM gaps
      UNION ALL SELECT 'gap', min(time), max(time) + 1, fleet, 'incomplete' FROM entries INDEXED BY incomplete
        WHERE ${IS_INCOMPLETE} GROUP BY fleet, CAST(time / 86400 AS INTEGER)
      ORDER BY time, fleet`);
    return rows.map((row) => ({ ...row }) as unknown as AuditGap);
  }

  /** Returns up to `limit` entries that follow one, by time and then by device. */
  page(filter: AuditFilter, after: StoredEntry | undefined, limit: number): StoredEntry[] {
    const { fleet = null, devices, since = 0, until = Number.MAX_SAFE_INTEGER } = filter;
    const selection = devices ? `INDEXED BY byDevice WHERE device IN (${devices.map(() => "?").join()}) AND` : "WHERE";
    const sql = `SELECT * FROM entries ${selection} (time, device, id) > (?, ?, ?) AND time < ?
      AND (? IS NULL OR fleet = ?) ORDER BY time, device, id LIMIT ?`;
    const from = { time: after?.time ?? since, device: after?.device ?? NO_DEVICE };
    const start = [...(devices ?? []), from.time, from.device, after?.id ?? ""];
    const whole = this.#all(sql, ...start, until, fleet, fleet, limit).map(entryOf);
    // Without this end, each page of a fleet that has no packed issuances would search all of them.
    const end = Math.min(until, (whole[limit - 1]?.time ?? Infinity) + 1);
    // The first packed issuance may be `after` itself.
    const all = [...whole, ...this.#packed.page({ ...filter, until: end }, from, limit + 1)].sort(inOrder);
    // This also drops the copy that an earlier version makes of a packed issuance.
    const isNew = (entry: StoredEntry, before = after): boolean => before === undefined || inOrder(before, entry) < 0;
    return all.filter((entry, i) => isNew(entry) && isNew(entry, all[i - 1])).slice(0, limit);
  }

  /** Seconds for which an entry is kept after its time, or after the end of its certificate. */
  get retention(): number {
    const [row] = this.#all("SELECT value FROM settings WHERE name = 'retention'");
    return (row?.["value"] as number | undefined) ?? DEFAULT_RETENTION_SECONDS;
  }

  async setRetention(seconds: number): Promise<void> {
    await this.#store.write(() => this.#run("INSERT OR REPLACE INTO settings VALUES ('retention', ?)", seconds));
  }

  /**
   * Deletes up to `limit` rows of each table. A credential's accounts last for ever, and so does its order.
   * @param cutoff entries that have ended before this time are deleted
   * @param ordersBefore the same for orders and gaps
   * @returns whether more may be left
   */
  forget(cutoff: number, ordersBefore: number, limit: number): Promise<boolean> {
    const entries = `DELETE FROM entries WHERE rowid IN (SELECT rowid FROM entries WHERE ${ENDS} < ? LIMIT ?)`;
    const key = "device, action, reference, block";
    const orders = `DELETE FROM orders WHERE (${key}) IN
      (SELECT ${key} FROM orders WHERE time < ? AND action != 'acme-credential' LIMIT ?)`;
    return this.#store.write(() => {
      this.#run("DELETE FROM gaps WHERE until < ?", ordersBefore);
      const deleted = [
        this.#run(entries, cutoff, limit),
        this.#packed.forget(cutoff, limit),
        this.#run(orders, ordersBefore, limit),
      ];
      return deleted.includes(limit);
    });
  }
}

function backupRuns(path: string): SwarmkeepError {
  return new SwarmkeepError(`a backup is copying ${path}`, {
    kind: "environment",
    code: "folder-locked",
    advice: "Try again when it has ended.",
    details: { path },
  });
}
