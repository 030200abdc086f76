/** Tells whether files have changed, without reading them. */
import { statSync } from "node:fs";

/** Returns a text that changes when one of the files is written, replaced, created or removed. */
export function stampOf(paths: readonly string[]): string {
  return paths.map(stampOfOne).join();
}

function stampOfOne(path: string): string {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    return stats === undefined ? "" : `${stats.ino} ${stats.size} ${stats.ctimeMs}`;
  } catch {
    // Reading the file reports the cause.
    return "unreadable";
  }
}

/** Keeps the result of reading files until one of them changes. A failure is not kept, since its cause may pass. */
export class CachedRead<T> {
  readonly #paths: readonly string[];
  readonly #read: () => Promise<T>;
  #known: { readonly stamp: string; readonly value: Promise<T> } | undefined;

  constructor(paths: readonly string[], read: () => Promise<T>) {
    this.#paths = paths;
    this.#read = read;
  }

  get(): Promise<T> {
    const stamp = stampOf(this.#paths);
    if (this.#known?.stamp === stamp) return this.#known.value;
    const value = this.#read();
    this.#known = { stamp, value };
    value.catch(() => this.forget());
    return value;
  }

  /** For the writer of the files, whose changes can follow each other within one tick of the file system's clock. */
  forget(): void {
    this.#known = undefined;
  }
}
