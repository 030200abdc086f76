/**
 * An SQLite database in one file with a write-ahead log. The explorer has two: its index of the chain, and hourly
 * counts of certificate requests. An index with another format, mesh or chain is backed up (`kept-index.ts`) and
 * emptied.
 */
import { BoundedMap } from "../base/collections/bounded-map.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type Sqlite, type SqliteStatement, type Value, openSqlite } from "../base/runtime/sqlite.js";

export type Row = Readonly<Record<string, Value>>;

/** Maximum number of cached prepared statements, more than the program uses. */
const MAXIMUM_STATEMENTS = 500;
/** Numbers of rows in one statement, largest first. The last one has to be 1, so that all rows are inserted. */
const ROWS_OF_A_STATEMENT = [32, 8, 1];
/**
 * Size of the write-ahead log in pages (64 MB) at which SQLite copies it into the database file. With a small log,
 * building the index would often wait for that.
 */
const LOG_PAGES = 16_384;
/** Page cache: 64 MB of the file are kept in memory. */
const CACHE_KIB = 65_536;

export const IN_MEMORY = ":memory:";

export class Database {
  readonly path: string;
  readonly #database: Sqlite;
  readonly #statements = new BoundedMap<string, SqliteStatement>(MAXIMUM_STATEMENTS);

  private constructor(path: string, database: Sqlite) {
    this.path = path;
    this.#database = database;
  }

  /**
   * Opens a database, and creates it if necessary.
   * @param path of the file, or `:memory:`.
   * @throws SwarmkeepError `index-unusable`
   */
  static async open(path: string): Promise<Database> {
    try {
      const database = await openSqlite(path);
      // The index must be consistent, but the latest changes may be lost: they are read from the chain again.
      database.exec(
        `PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -${CACHE_KIB}; PRAGMA temp_store = MEMORY; PRAGMA wal_autocheckpoint = ${LOG_PAGES}`,
      );
      return new Database(path, database);
    } catch (cause) {
      throw new SwarmkeepError(`${path} cannot be used as a database of the explorer`, {
        kind: "environment",
        code: "index-unusable",
        advice:
          "Move it away, or give another data folder. The index is rebuilt as far as the node has history; the record of certificate requests starts again.",
        details: { path },
        cause,
      });
    }
  }

  exec(sql: string): void {
    this.#database.exec(sql);
  }

  run(sql: string, ...values: Value[]): void {
    this.#prepared(sql).run(...values);
  }

  /**
   * Inserts rows of equal length, many with each statement: that takes a third of the time.
   * @param into table, for example `INTO blocks`
   */
  insert(into: string, rows: readonly (readonly Value[])[]): void {
    let next = 0;
    for (const size of ROWS_OF_A_STATEMENT) {
      if (next + size > rows.length) continue;
      const places = `(${rows[next]?.map(() => "?").join(", ")})`;
      const statement = this.#prepared(`INSERT ${into} VALUES ${Array(size).fill(places).join(", ")}`);
      for (; next + size <= rows.length; next += size) {
        statement.run(...([] as Value[]).concat(...rows.slice(next, next + size)));
      }
    }
  }

  all<T = Row>(sql: string, ...values: Value[]): T[] {
    return this.#prepared(sql).all(...values) as T[];
  }

  get<T = Row>(sql: string, ...values: Value[]): T | undefined {
    return this.#prepared(sql).get(...values) as T | undefined;
  }

  /** Runs `work` in a transaction. */
  transaction<T>(work: () => T): T {
    this.#database.exec("BEGIN IMMEDIATE");
    try {
      const result = work();
      this.#database.exec("COMMIT");
      return result;
    } catch (error) {
      this.#database.exec("ROLLBACK");
      throw error;
    }
  }

  /** The query plan of SQLite, one line for each step. */
  plan(sql: string, ...values: Value[]): string[] {
    return this.all<{ detail: string }>(`EXPLAIN QUERY PLAN ${sql}`, ...values).map(({ detail }) => detail);
  }

  /** Removes all tables. */
  clear(): void {
    const tables = this.all<{ name: string }>(
      "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite_%'",
    );
    this.#statements.clear();
    for (const { name } of tables) this.#database.exec(`DROP TABLE "${name.replaceAll('"', '""')}"`);
  }

  close(): void {
    this.#statements.clear();
    this.#database.close();
  }

  #prepared(sql: string): SqliteStatement {
    return this.#statements.remember(sql, () => this.#database.prepare(sql));
  }
}
