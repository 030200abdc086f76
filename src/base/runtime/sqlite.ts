/** SQLite: built into Node from 22.13 on; with an older one, the same engine as WebAssembly (`node-sqlite3-wasm`). */
import { rmSync } from "node:fs";
import { createRequire } from "node:module";

export type Value = string | number | Uint8Array | null;

/** The part of `DatabaseSync` that is used, as in `node:sqlite`. */
export interface Sqlite {
  exec(sql: string): void;
  /** Parameters have to be a plain `?`: before 22.20 and 24.7, Node cannot bind numbered ones by position. */
  prepare(sql: string): SqliteStatement;
  close(): void;
}

export interface SqliteStatement {
  run(...values: Value[]): unknown;
  all(...values: Value[]): unknown[];
  get(...values: Value[]): unknown;
}

/**
 * The used part of the class `Database` in `node-sqlite3-wasm`, which expects the values of a statement as an array.
 */
interface WebAssemblyDatabase {
  exec(sql: string): void;
  prepare(sql: string): {
    run(values: Value[]): unknown;
    all(values: Value[]): unknown[];
    get(values: Value[]): unknown;
    finalize(): void;
  };
  close(): void;
}

/**
 * @param path of the file, or `:memory:`. The caller has the lock of its data folder, or the file is a private copy.
 */
export async function openSqlite(path: string): Promise<Sqlite> {
  const native = await quietly(() => import("node:sqlite").catch(() => undefined));
  return native === undefined ? openWebAssembly(path) : new native.DatabaseSync(path);
}

/** Describes the first damage of a database in one line; undefined if it has none. @param path of a private copy */
export async function damageOfDatabase(path: string): Promise<string | undefined> {
  const check = async (): Promise<string> => {
    const database = await openSqlite(path);
    try {
      return String((database.prepare("PRAGMA quick_check(1)").all()[0] as { quick_check: unknown }).quick_check);
    } finally {
      database.close();
    }
  };
  const result = await check().catch(String);
  return result === "ok" ? undefined : result.split("\n").join(" ").slice(0, 200);
}

export function openWebAssembly(path: string): Sqlite {
  const { Database } = createRequire(import.meta.url)("node-sqlite3-wasm") as {
    readonly Database: new (path: string) => WebAssemblyDatabase;
  };
  // The package locks by creating a folder, which a killed process leaves behind. The caller holds the data folder's
  // lock, so it must be stale.
  if (path !== ":memory:") rmSync(`${path}.lock`, { recursive: true, force: true });
  const database = new Database(path);
  // The WebAssembly build has no shared memory, so a write-ahead log works only in exclusive locking mode.
  database.exec("PRAGMA locking_mode = EXCLUSIVE");
  type Prepared = ReturnType<WebAssemblyDatabase["prepare"]>;
  const statements = new Set<Prepared>();
  /** Callbacks that close statements left open by `get`, which would block `DROP TABLE` and `VACUUM`. */
  const unfinished = new Set<() => void>();
  return {
    exec(sql) {
      for (const finish of unfinished) finish();
      unfinished.clear();
      database.exec(sql);
    },
    prepare(sql) {
      let statement: Prepared | undefined;
      const prepared = (): Prepared => {
        statements.add((statement ??= database.prepare(sql)));
        return statement;
      };
      function discard(): void {
        const one = statement;
        if (one === undefined) return;
        statements.delete(one);
        statement = undefined;
        try {
          one.finalize();
        } catch {
          // Ignore the error, which only repeats the statement's last failure.
        }
      }
      /**
       * Runs a statement and discards it on failure, because the package cannot reset or finalise it without repeating
       * the error.
       */
      function use<T>(work: (one: Prepared) => T): T {
        const one = prepared();
        try {
          return work(one);
        } catch (error) {
          discard();
          throw error;
        }
      }
      prepared();
      return {
        run: (...values) => use((one) => one.run(values)),
        all: (...values) => use((one) => one.all(values)),
        get(...values) {
          unfinished.add(discard);
          return use((one) => one.get(values)) ?? undefined;
        },
      };
    },
    close() {
      for (const statement of statements) statement.finalize();
      database.close();
    },
  };
}

/** Suppresses Node 22's warning that SQLite is experimental while `load` runs. */
async function quietly<T>(load: () => Promise<T>): Promise<T> {
  const { emitWarning } = process;
  process.emitWarning = ((warning: string | Error, ...rest: unknown[]): void => {
    if (!String(warning).includes("SQLite")) (emitWarning as (...given: unknown[]) => void)(warning, ...rest);
  }) as typeof emitWarning;
  try {
    return await load();
  } finally {
    process.emitWarning = emitWarning;
  }
}
