/**
 * Counts certificate requests by hour, from the metrics of the configured validators. The counts have a separate
 * database, because the explorer's main one may be rebuilt from the chain, which does not have them.
 */
import { pause } from "../../base/runtime/clock.js";
import { Database } from "../database.js";
import { fetched } from "./fetched.js";
import { type Counters, addedSince, countersIn } from "./samples.js";

export interface Served {
  readonly answers: number;
  /** Average time to an answer; undefined without answers. */
  readonly seconds?: number;
}

export interface RecordOptions {
  /** URLs of the validators' metrics, on their side ports. */
  readonly urls: readonly string[];
  /** File of the record, or `:memory:`. */
  readonly path: string;
  readonly now: () => number;
  readonly everyMs?: number;
  /** Called when an address begins to fail. */
  readonly onProblem: (message: string) => void;
}

const DEFAULT_EVERY = 30_000;
const MAXIMUM_BYTES = 4 << 20;
const HOUR = 3_600;
const KEPT_SECONDS = 5 * 366 * 24 * HOUR;
const TABLES = `
CREATE TABLE IF NOT EXISTS hours (
  time INTEGER PRIMARY KEY, answers REAL NOT NULL, seconds REAL NOT NULL, timed REAL NOT NULL
);
CREATE TABLE IF NOT EXISTS counters (
  url TEXT PRIMARY KEY, answers REAL NOT NULL, seconds REAL NOT NULL, timed REAL NOT NULL
) WITHOUT ROWID;
`;

export class RequestRecord {
  readonly #options: RecordOptions;
  readonly #database: Database;
  readonly #stop = new AbortController();
  readonly #failing = new Set<string>();
  #isRunning = false;

  private constructor(options: RecordOptions, database: Database) {
    this.#options = options;
    this.#database = database;
  }

  /**
   * Opens the database of counts, and creates its tables.
   * @throws SwarmkeepError `index-unusable`
   */
  static async open(options: RecordOptions): Promise<RequestRecord> {
    const database = await Database.open(options.path);
    database.exec(TABLES);
    return new RequestRecord(options, database);
  }

  /** Requests in consecutive intervals of whole hours. */
  served(start: number, step: number, count: number): readonly Served[] {
    // CAST is needed because parameters are bound as floating-point numbers, so the division is not an integer
    // division.
    const rows = this.#database.all<Counters & { place: number }>(
      `SELECT CAST((time - ?) / ? AS INTEGER) AS place, sum(answers) AS answers, sum(seconds) AS seconds, sum(timed) AS timed
       FROM hours WHERE time >= ? AND time < ? GROUP BY place`,
      start,
      step,
      start,
      start + step * count,
    );
    const byPlace = new Map(rows.map((row) => [row.place, row]));
    return Array.from({ length: count }, (_, i) => {
      const { answers = 0, seconds = 0, timed = 0 } = byPlace.get(i) ?? {};
      return timed === 0 ? { answers } : { answers, seconds: seconds / timed };
    });
  }

  /** Samples the validators' metrics at regular intervals, until `close`. */
  async run(): Promise<void> {
    const { urls, everyMs = DEFAULT_EVERY } = this.#options;
    const { signal } = this.#stop;
    this.#isRunning = true;
    while (!signal.aborted) {
      await Promise.all(urls.map((url) => this.#sample(url)));
      await pause(everyMs, signal);
    }
    this.#database.close();
  }

  close(): void {
    this.#stop.abort();
    if (!this.#isRunning) this.#database.close();
  }

  async #sample(url: string): Promise<void> {
    try {
      const text = (await fetched(url, MAXIMUM_BYTES, this.#stop.signal)).toString("utf8");
      if (!this.#stop.signal.aborted) this.#add(url, countersIn(text));
      this.#failing.delete(url);
    } catch (error) {
      if (this.#failing.has(url) || this.#stop.signal.aborted) return;
      this.#failing.add(url);
      const reason = error instanceof Error ? error.message : String(error);
      this.#options.onProblem(`no metrics from ${new URL(url).origin}: ${reason}`);
    }
  }

  /** Records a sample. An address's first sample is only a baseline, since its requests may be arbitrarily old. */
  #add(url: string, counters: Counters): void {
    const database = this.#database;
    const { answers, seconds, timed } = counters;
    database.transaction(() => {
      const before = database.get<Counters>("SELECT answers, seconds, timed FROM counters WHERE url = ?", url);
      database.run("INSERT OR REPLACE INTO counters VALUES (?, ?, ?, ?)", url, answers, seconds, timed);
      if (before === undefined) return;
      const added = addedSince(before, counters);
      if (added.timed === 0 && added.answers === 0) return;
      database.run(
        `INSERT INTO hours VALUES (?, ?, ?, ?) ON CONFLICT (time) DO UPDATE SET
         answers = answers + excluded.answers, seconds = seconds + excluded.seconds, timed = timed + excluded.timed`,
        Math.floor(this.#options.now() / HOUR) * HOUR,
        added.answers,
        added.seconds,
        added.timed,
      );
      // Trim by row count instead of age, so that a wrong clock deletes at most one hour of data.
      database.run(
        "DELETE FROM hours WHERE time < (SELECT time FROM hours ORDER BY time DESC LIMIT 1 OFFSET ?)",
        KEPT_SECONDS / HOUR,
      );
    });
  }
}
