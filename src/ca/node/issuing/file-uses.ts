/**
 * Counts how many entries of each file are still in use, so that a file can be deleted once newer files have replaced
 * all of them.
 */
import { rm } from "node:fs/promises";

export class FileUses {
  readonly #uses = new Map<string, number>();

  /** Changes the number of used entries of a file; 0 registers the file. */
  count(path: string, by: number): void {
    this.#uses.set(path, (this.#uses.get(path) ?? 0) + by);
  }

  /** Deletes files without used entries. */
  async removeUnused(): Promise<void> {
    for (const [path, uses] of this.#uses) {
      if (uses > 0) continue;
      this.#uses.delete(path);
      await rm(path, { force: true });
    }
  }
}
