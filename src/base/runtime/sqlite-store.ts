/**
 * A daemon's database: once `write` has resolved, the change survives `kill -9` and a power failure. Writes that arrive
 * while the disk is busy share a transaction and a synchronisation.
 *
 * SQLite would wait for the disk on the event loop. So it runs with `synchronous = OFF`, and this class synchronises
 * the same files in the thread pool, at the points where `synchronous = FULL` does (sqlite.org/wal.html): the log after
 * a commit, the database after a checkpoint, and the emptied log before it is used again. Nothing is written meanwhile.
 * The lock of the data folder ensures that only one process uses the files.
 */
import { fstatSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { PRIVATE_FILE, syncFolder } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { type Sqlite, type SqliteStatement, openSqlite } from "./sqlite.js";

/** Size of the log at which it is copied to the database; that takes some 10 ms. */
const CHECKPOINT_BYTES = 4 << 20;
/** A file with the database's name and this suffix postpones checkpoints, so that a backup can copy both files. */
export const COPYING_SUFFIX = ".copying";
/** Limits of that delay, since a backup that is killed leaves its file behind. */
const POSTPONED = { bytes: 256 << 20, milliseconds: 600_000 } as const;
const CACHE_KILOBYTES = 8_192;
/** Milliseconds of writes after which a transaction ends, so that the event loop can turn. */
const TRANSACTION_MILLISECONDS = 10;

interface Write {
  readonly work: () => unknown;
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

  private constructor(path: string, sqlite: Sqlite, file: FileHandle, log: FileHandle) {
    [this.#path, this.#sqlite, this.#file, this.#log] = [path, sqlite, file, log];
  }

  /**
   * Opens a database, or creates it.
   * @param schema statements that can be repeated (`CREATE TABLE IF NOT EXISTS`)
   * @throws SwarmkeepError `database-failed`, and those of files
   */
  static async open(path: string, schema: string, engine = openSqlite): Promise<SqliteStore> {
    let [file, sqlite]: [FileHandle?, Sqlite?] = [];
    try {
      file = await open(path, "a", PRIVATE_FILE);
      sqlite = await engine(path);
      sqlite.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
        PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -${CACHE_KILOBYTES}; PRAGMA temp_store = MEMORY;
        BEGIN; ${schema}; PRAGMA user_version = 1; COMMIT; PRAGMA synchronous = OFF`);
      await syncFolder(dirname(path));
      return new SqliteStore(path, sqlite, file, await open(`${path}-wal`, "r+"));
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
    const prepared = this.#sqlite.prepare(sql);
    const statement: SqliteStatement = {
      run: (...values) => prepared.run(...values),
      all: (...values) => prepared.all(...values),
      // In WebAssembly, `get` leaves the statement open, which would block checkpoints.
      get: (...values) => prepared.all(...values)[0],
    };
    this.#statements.set(sql, statement);
    return statement;
  }

  /**
   * Runs `work` in a transaction, after all earlier ones, and resolves to its result once that is on disk.
   * @param work short and synchronous. It may refuse with a `SwarmkeepError` before it has changed anything.
   * @throws that error; SwarmkeepError `database-failed`, `disk-full` and others of files
   */
  write<T>(work: () => T): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#queue.push({ work, resolve: resolve as Write["resolve"], reject });
      this.#writing ??= this.#writeAll();
    });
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
    // Closing makes a checkpoint of its own.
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
        await this.#sync(this.#log);
        for (const settle of outcomes) settle();
        if (this.#isCheckpointDue()) await this.#checkpoint();
      } catch (error) {
        for (const { reject } of batch) reject(storeError(this.#path, error));
        if (this.#failure?.code === "database-failed")
          for (const one of this.#queue.splice(0)) one.reject(this.#failure);
        await nextTurn();
      }
    }
    this.#writing = undefined;
  }

  /** Moves writes from the queue to `batch`, and returns the steps that settle them. */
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
    const copying = statSync(this.#path + COPYING_SUFFIX, { throwIfNoEntry: false });
    return copying === undefined || size >= POSTPONED.bytes || Date.now() - copying.mtimeMs > POSTPONED.milliseconds;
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

function storeError(path: string, error: unknown): SwarmkeepError {
  if (error instanceof SwarmkeepError) return error;
  if (/disk is full/.test(String(error))) return fileError(path, Object.assign(new Error(), { code: "ENOSPC" }));
  return /^E[A-Z]+$/.test(systemCode(error) ?? "") ? fileError(path, error) : failed(path, error);
}

function failed(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`the database ${path} cannot be used: ${cause instanceof Error ? cause.message : cause}`, {
    kind: "environment",
    code: "database-failed",
    advice:
      "Check the disk and that no other process has the file open, then restart this process. Restore a damaged file from a backup.",
    details: { path },
    cause,
  });
}
