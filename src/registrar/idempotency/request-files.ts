/**
 * The files of requests with an idempotency key, and their expiry:
 *
 * ```
 * requests/CALLER/                  has a lock, which a process holds while it works on requests of this caller
 * requests/CALLER/HOUR/KEY.sealed   a request that began in this hour since 1970
 * ```
 *
 * CALLER and KEY are hashes, so any text is a safe name.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError, fileError, isUnwritable, systemCode } from "../../base/runtime/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";

/** Limits of idempotency keys. */
export const IDEMPOTENCY_LIMITS = {
  /** Characters of a key, and of a caller's name. */
  length: 255,
  /** A key is kept for at least this long, and at most an hour longer. */
  keptSeconds: 86_400,
  /** Keys of one caller. At this number, its oldest hour is dropped early. */
  keysPerCaller: 100_000,
  /** No key is dropped earlier than this; a caller with too many younger keys is refused. */
  leastSeconds: 3_600,
} as const;

/** Further keys of a caller that only revocations can take. */
const RESERVED_KEYS = 10_000;
const HOUR = 3_600;
const SWEEP_SECONDS = 60;

export interface RequestFilesOptions {
  readonly folder: string;
  readonly clock: Clock;
  /** Returns the time by a second clock, so that a system clock that jumps ahead deletes nothing. */
  readonly otherTime: () => Promise<number>;
  readonly keysPerCaller?: number;
}

export const nameOf = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 32);

export class RequestFiles {
  readonly #options: RequestFilesOptions;
  readonly #admissions = new WorkQueue();
  /** The number of requests in each hour's folder that was counted since the last sweep. */
  readonly #counts = new Map<string, number>();
  #sweptAt = -Infinity;
  /** The earlier of both clocks at the last sweep. */
  #time = 0;

  constructor(options: RequestFilesOptions) {
    this.#options = options;
  }

  folderOf(caller: string): string {
    return join(this.#options.folder, nameOf(caller));
  }

  /** Returns the file of a key, unless it is unknown or has expired. */
  async find(folder: string, key: string): Promise<string | undefined> {
    await this.#admissions
      .run(() => this.#sweep())
      .catch((error: unknown) => {
        if (!isUnwritable(error)) throw error;
      });
    return (await hoursIn(folder)).map((hour) => fileOf(folder, hour, key)).find((path) => existsSync(path));
  }

  /** Returns the path for a new key. @throws SwarmkeepError `too-many-idempotency-keys` */
  admit(folder: string, key: string, isUrgent: boolean): Promise<string> {
    const { clock, keysPerCaller = IDEMPOTENCY_LIMITS.keysPerCaller } = this.#options;
    return this.#admissions.run(async () => {
      const hours = await hoursIn(folder);
      let total = 0;
      for (const hour of hours) total += await this.#count(folder, hour);
      for (const hour of hours) {
        if (total < keysPerCaller || !this.#isOlder(hour, IDEMPOTENCY_LIMITS.leastSeconds)) break;
        total -= await this.#count(folder, hour);
        await this.#remove(folder, hour);
      }
      const limit = keysPerCaller + (isUrgent ? RESERVED_KEYS : 0);
      if (total >= limit) throw tooManyKeys(limit);
      const hour = Math.floor(seconds(clock) / HOUR);
      if (!hours.includes(hour)) await makeFolder(join(folder, String(hour)));
      this.#counts.set(join(folder, String(hour)), (await this.#count(folder, hour)) + 1);
      return fileOf(folder, hour, key);
    });
  }

  /** Removes the expired requests of all callers, at most once a minute. */
  async #sweep(): Promise<void> {
    const { folder, clock, otherTime } = this.#options;
    const now = seconds(clock);
    if (Math.abs(now - this.#sweptAt) < SWEEP_SECONDS) return;
    // Stored answers need no second clock, so its failure only postpones the expiry.
    [this.#sweptAt, this.#time] = [now, Math.min(now, await otherTime().catch(() => 0))];
    this.#counts.clear();
    for (const caller of await namesIn(folder)) {
      for (const hour of await hoursIn(join(folder, caller))) {
        if (this.#isOlder(hour, IDEMPOTENCY_LIMITS.keptSeconds)) await this.#remove(join(folder, caller), hour);
      }
    }
  }

  #isOlder(hour: number, age: number): boolean {
    return (hour + 1) * HOUR + age <= this.#time;
  }

  async #count(folder: string, hour: number): Promise<number> {
    const path = join(folder, String(hour));
    const count = this.#counts.get(path) ?? (await namesIn(path)).length;
    this.#counts.set(path, count);
    return count;
  }

  async #remove(folder: string, hour: number): Promise<void> {
    const path = join(folder, String(hour));
    this.#counts.delete(path);
    await rm(path, { recursive: true, force: true }).catch((error: unknown) => Promise.reject(fileError(path, error)));
  }
}

const fileOf = (folder: string, hour: number, key: string): string =>
  join(folder, String(hour), `${nameOf(key)}.sealed`);

/** Returns the hours of a caller's folder, ascending. */
async function hoursIn(folder: string): Promise<number[]> {
  const hours = (await namesIn(folder)).filter((name) => /^\d+$/.test(name));
  return hours.map(Number).sort((one, other) => one - other);
}

function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT" || systemCode(error) === "ENOTDIR") return [];
    throw fileError(folder, error);
  });
}

function tooManyKeys(limit: number): SwarmkeepError {
  return new SwarmkeepError(`this caller has used ${limit} idempotency keys within two hours, which is the limit`, {
    kind: "refused",
    code: "too-many-idempotency-keys",
    advice: "Send the request again in the next hour, and put several devices into each request.",
    details: { limit },
  });
}
