/**
 * Node's built-in SQLite. It also opens the databases that earlier versions wrote with `node-sqlite3-wasm`, and ignores
 * the folder `NAME.lock` that a kill left beside them.
 */

export type Value = string | number | Uint8Array | null;

/** The part of `DatabaseSync` that is used, as in `node:sqlite`. */
export interface Sqlite {
  exec(sql: string): void;
  prepare(sql: string): SqliteStatement;
  close(): void;
}

export interface SqliteStatement {
  run(...values: Value[]): unknown;
  all(...values: Value[]): unknown[];
  get(...values: Value[]): unknown;
}

/**
 * @param path of the file, or `:memory:`. The caller has the lock of its data folder, or the file is a private copy.
 */
export async function openSqlite(path: string): Promise<Sqlite> {
  const { DatabaseSync } = await import("node:sqlite");
  return new DatabaseSync(path);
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
