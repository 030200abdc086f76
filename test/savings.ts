/**
 * Saves the time that validators and clients in one process would spend on work whose result is known, or that no test
 * observes. Each saving replaces a function until `endSavings`.
 */
import { hash } from "node:crypto";
import { open } from "node:fs/promises";

import { BoundedMap } from "../src/base/collections/bounded-map.js";

/** Size of each cache, so that long campaigns do not exhaust the memory. */
export const CACHED_RESULTS = 50_000;

/** Replaced properties, which are restored together. */
export class Replacements {
  readonly #originals: (() => void)[] = [];

  readonly replace = <T extends object, K extends keyof T>(owner: T, name: K, by: T[K]): void => {
    const original = owner[name];
    this.#originals.push(() => void (owner[name] = original));
    owner[name] = by;
  };

  readonly restore = (): void => {
    while (this.#originals.length > 0) this.#originals.pop()?.();
  };
}

export const { replace, restore: endSavings } = new Replacements();

/** Returns a function that caches the latest results of the pure function `compute`. */
export function cached<A extends unknown[], R>(compute: (...args: A) => R, keyOf: (...args: A) => string) {
  const results = new BoundedMap<string, R>(CACHED_RESULTS);
  return function (this: unknown, ...args: A): R {
    const key = keyOf(...args);
    if (!results.has(key)) results.set(key, compute.apply(this, args));
    return results.get(key) as R;
  };
}

export const keyOfBytes = (...all: Uint8Array[]): string => all.map((one) => hash("sha256", one, "base64")).join();

export const keyOfValues = (...all: unknown[]): string =>
  JSON.stringify(all, (_, value) => (typeof value === "bigint" ? `${value}n` : value));

/** For tests without power failures. */
export async function skipDiskSynchronisation(): Promise<void> {
  const handle = await open(new URL(import.meta.url));
  for (const name of ["sync", "datasync"]) replace(Object.getPrototypeOf(handle), name, async () => undefined);
  await handle.close();
}

/** Skips `fsync` in the enclosing `describe`, which must not simulate power failures. */
export function withoutDiskSynchronisation(): void {
  before(skipDiskSynchronisation);
  after(endSavings);
}
