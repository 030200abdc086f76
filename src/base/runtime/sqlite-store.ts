/**
 * A daemon's database: once `write` has resolved, the change survives `kill -9` and a power failure. Writes that arrive
 * while the disk is busy share a transaction and a synchronisation.
 *
 * SQLite would wait for the disk on the event loop. So it runs with `synchronous = OFF`, and this class synchronises
 * the same files in the thread pool, at the points where `synchronous = FULL` does (sqlite.org/wal.html): the log after
 * a commit, the database after a checkpoint, and the emptied log before it is used again. Nothing is written meanwhile.
 * The lock of the data folder ensures that only one process uses the files.
 */
import { appendFileSync, fstatSync, rmSync, statSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { PRIVATE_FILE, syncFolder } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { openLasting } from "./lasting-file.js";
import { type Sqlite, type SqliteStatement, openSqlite } from "./sqlite.js";

/**
 * Size of the write-ahead log at which SQLite copies it into the database (a WAL "checkpoint"), which takes about 10
 * ms.
 */
const CHECKPOINT_BYTES = 4 << 20;
/** A file with the database's name and this suffix postpones checkpoints, so that a backup can copy both files. */
export const COPYING_SUFFIX = ".copying";
/** Limits on postponing a checkpoint, because a killed backup leaves its marker file behind. */
const POSTPONED = { bytes: 256 << 20, milliseconds: 600_000 } as const;
/** Size up to which the integrity check, which blocks the process, takes no longer than the rest of a start. */
const ALWAYS_CHECKED_BYTES = 64 << 20;
/**
 * A file with the database's name and this suffix demands the integrity check. If it is not empty, the owner has found
 * damage that this check cannot see.
 */
export const SUSPECT_SUFFIX = ".suspect";
const CACHE_KILOBYTES = 8_192;
/** Milliseconds of writes after which a transaction ends, so that the event loop can turn. */
const TRANSACTION_MILLISECONDS = 10;
/** Messages of SQLite (`sqlite3_errstr`) whose cause is the disk, memory or a lock. */
const MACHINE_FAULT =
  /disk I\/O error|database is locked|locking protocol|unable to open|readonly database|permission denied|out of memory/i;

interface Write {
  readonly work: () => unknown;
  readonly isDurable: boolean;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class SqliteStore {
  readonly #path: string;
  readonly #sqlite: Sqlite;
  readonly #file: FileHandle;
  readonly #log: FileHandle;
  readonly #statements = new Map<string, SqliteStatement>();
  readonly #queue: Write[] = [];
  #writing: Promise<void> | undefined;
  #failure: SwarmkeepError | undefined;
  #closing: Promise<void> | undefined;
  /** The file that makes `expectIntact` check at the next start; undefined if the owner never calls that. */
  #suspect: string | undefined;

  private constructor(path: string, sqlite: Sqlite, file: FileHandle, log: FileHandle) {
    [this.#path, this.#sqlite, this.#file, this.#log] = [path, sqlite, file, log];
  }

  /**
   * Opens a database, or creates it.
   * @param schema statements that can be repeated (`CREATE TABLE IF NOT EXISTS`)
   * @throws SwarmkeepError `database-failed`, and file errors
   */
  static async open(path: string, schema: string): Promise<SqliteStore> {
    let [file, sqlite]: [FileHandle?, Sqlite?] = [];
    try {
      file = await openLasting(path, "a", PRIVATE_FILE);
      sqlite = await openSqlite(path);
      sqlite.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
        PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -${CACHE_KILOBYTES}; PRAGMA temp_store = MEMORY;
        BEGIN; ${schema}; PRAGMA user_version = 1; COMMIT; PRAGMA synchronous = OFF`);
      await syncFolder(dirname(path));
      return new SqliteStore(path, sqlite, file, await openLasting(`${path}-wal`, "r+"));
    } catch (error) {
      sqlite?.close();
      await file?.close();
      throw storeError(path, error);
    }
  }

  /** Returns a prepared statement. Those that change rows may run only within `write`. */
  statement(sql: string): SqliteStatement {
    if (this.#closing !== undefined && this.#writing === undefined) throw this.#failure;
    const known = this.#statements.get(sql);
    if (known !== undefined) return known;
    const prepared = this.#watched(() => this.#sqlite.prepare(sql));
    const statement: SqliteStatement = {
      run: (...values) => this.#watched(() => prepared.run(...values)),
      all: (...values) => this.#watched(() => prepared.all(...values)),
      get: (...values) => this.#watched(() => prepared.get(...values)),
    };
    this.#statements.set(sql, statement);
    return statement;
  }

  /**
   * Runs SQLite's integrity check, which reads the whole file. A large database is checked only if a statement has found
   * damage since the last check: SQLite notices a malformed page when it reads it, and `failure` then reports that.
   * @throws an error for which `isDamage` is true
   */
  expectIntact(alwaysCheckedBytes = ALWAYS_CHECKED_BYTES): void {
    const suspect = (this.#suspect = this.#path + SUSPECT_SUFFIX);
    const marker = statSync(suspect, { throwIfNoEntry: false });
    if (fstatSync(this.#file.fd).size > alwaysCheckedBytes && marker === undefined) return;
    if (marker?.size) throw failed(this.#path, `database disk image is malformed: a row has invalid content`);
    const { integrity_check: result } = this.statement("PRAGMA integrity_check(1)").get() as {
      integrity_check: string;
    };
    if (result !== "ok") throw failed(this.#path, `database disk image is malformed: ${result}`);
    rmSync(suspect, { force: true });
  }

  /** Runs `work`, and rejects all further writes if it finds the database corrupt. */
  #watched<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (isDamage(error)) this.#noteDamage(error);
      throw error;
    }
  }

  /** Treats invalid content like a malformed page: writes fail, and so does `expectIntact` at the next start. */
  damaged(problem: string): SwarmkeepError {
    const error = `database disk image is malformed: ${problem}`;
    this.#noteDamage(error, `${problem}\n`);
    return failed(this.#path, error);
  }

  #noteDamage(error: unknown, note = ""): void {
    this.#failure ??= failed(this.#path, error);
    try {
      if (this.#suspect !== undefined) appendFileSync(this.#suspect, note, { mode: PRIVATE_FILE });
    } catch {
      // The next statement that reads the damaged page tries again, also after a restart.
    }
  }

  /**
   * Runs `work` in a transaction, after all earlier ones, and resolves to its result once that is on disk.
   * @param work short and synchronous. It may refuse with a `SwarmkeepError` before it has changed anything.
   * @throws that error; SwarmkeepError `database-failed`, `database-statement`, `disk-full` and other file errors
   */
  write<T>(work: () => T): Promise<T> {
    return this.#enqueue(work, true);
  }

  /**
   * Commits `work` like `write`, but leaves the disk synchronisation to the next `write`. The change survives
   * `kill -9` once this resolves; a power failure can undo it.
   */
  writeUnsynced<T>(work: () => T): Promise<T> {
    return this.#enqueue(work, false);
  }

  #enqueue<T>(work: () => T, isDurable: boolean): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#queue.push({ work, isDurable, resolve: resolve as Write["resolve"], reject });
      this.#writing ??= this.#writeAll();
    });
  }

  /** The error after which nothing more can be written. */
  get failure(): SwarmkeepError | undefined {
    return this.#failure;
  }

  /** Waits for pending writes, and refuses further ones. */
  close(): Promise<void> {
    this.#failure ??= new SwarmkeepError(`the database ${this.#path} is closed`, {
      kind: "internal",
      code: "database-closed",
      advice: "Report this error: a record was used during shutdown.",
    });
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    await this.#writing;
    // Closing runs a checkpoint, which SQLite must synchronise itself.
    this.#sqlite.exec("PRAGMA synchronous = FULL");
    this.#sqlite.close();
    await Promise.all([this.#file.close(), this.#log.close()]);
  }

  async #writeAll(): Promise<void> {
    // Writes in the same turn of the event loop form one transaction.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const batch: Write[] = [];
      try {
        const outcomes = this.#transact(batch);
        const isDurable = batch.some((write) => write.isDurable);
        await (isDurable ? this.#sync(this.#log) : nextTurn());
        for (const settle of outcomes) settle();
        if (!this.#isCheckpointDue()) continue;
        // A checkpoint may copy only pages whose log is on disk, or a power failure could corrupt the database.
        if (!isDurable) await this.#sync(this.#log);
        await this.#checkpoint();
      } catch (error) {
        for (const { reject } of batch) reject(storeError(this.#path, error));
        if (this.#failure?.code === "database-failed")
          for (const one of this.#queue.splice(0)) one.reject(this.#failure);
        await nextTurn();
      }
    }
    this.#writing = undefined;
  }

  /**
   * Runs queued writes in one transaction and moves them to `batch`. Returns callbacks that resolve or reject their
   * promises.
   */
  #transact(batch: Write[]): (() => void)[] {
    const outcomes: (() => void)[] = [];
    const end = performance.now() + TRANSACTION_MILLISECONDS;
    try {
      do {
        const write = this.#queue.shift() as Write;
        if (batch.push(write) === 1) this.#sqlite.exec("BEGIN");
        try {
          const value = write.work();
          outcomes.push(() => write.resolve(value));
        } catch (error) {
          if (!(error instanceof SwarmkeepError)) throw error;
          outcomes.push(() => write.reject(error));
        }
      } while (this.#queue.length > 0 && performance.now() < end);
      this.#sqlite.exec("COMMIT");
      return outcomes;
    } catch (error) {
      try {
        this.#sqlite.exec("ROLLBACK");
      } catch {
        // SQLite has ended the transaction itself, as it does on a full disk.
      }
      throw error;
    }
  }

  #isCheckpointDue(): boolean {
    const { size } = fstatSync(this.#log.fd);
    if (size < CHECKPOINT_BYTES) return false;
    return size >= POSTPONED.bytes || !isBeingCopied(this.#path);
  }

  async #checkpoint(): Promise<void> {
    this.#sqlite.exec("PRAGMA wal_checkpoint(PASSIVE)");
    await this.#sync(this.#file);
    this.#sqlite.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    await this.#sync(this.#log);
  }

  async #sync(file: FileHandle): Promise<void> {
    try {
      await file.datasync();
    } catch (error) {
      // After a failed synchronisation the state of the disk is unknown, and a second one would not report it (fsync(2)).
      throw (this.#failure = failed(this.#path, error));
    }
  }
}

/** Whether a backup has lately asked that a database's file stay as it is. */
export function isBeingCopied(path: string): boolean {
  const copying = statSync(path + COPYING_SUFFIX, { throwIfNoEntry: false });
  return copying !== undefined && Date.now() - copying.mtimeMs <= POSTPONED.milliseconds;
}

/** Whether an error reports a corrupt database. Matches the message, so it also recognises errors that wrap SQLite's. */
export function isDamage(error: unknown): boolean {
  return /disk image is malformed|malformed database schema|file is not a database|unsupported file format/.test(
    String(error),
  );
}

function storeError(path: string, error: unknown): SwarmkeepError {
  if (error instanceof SwarmkeepError) return error;
  if (/disk is full/.test(String(error))) return fileError(path, Object.assign(new Error(), { code: "ENOSPC" }));
  if (/^E[A-Z]+$/.test(systemCode(error) ?? "")) return fileError(path, error);
  if (isDamage(error) || MACHINE_FAULT.test(String(error))) return failed(path, error);
  return new SwarmkeepError(
    `a statement for the database ${path} failed: ${error instanceof Error ? error.message : error}`,
    {
      kind: "internal",
      code: "database-statement",
      advice: "This is a fault of the program. Keep the database, and report this error with the version of Node.",
      details: { path },
      cause: error,
    },
  );
}

function failed(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`the database ${path} cannot be used: ${cause instanceof Error ? cause.message : cause}`, {
    kind: "environment",
    code: "database-failed",
    advice:
      "Check the disk and that no other process has the file open, then restart this process. A validator then rebuilds a damaged database; restore any other from a backup.",
    details: { path },
    cause,
  });
}
