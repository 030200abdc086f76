/**
 * Stores the highest number seen of a value that must not decrease, so that an older value is refused also after a
 * restart.
 */
import * as v from "../encoding/schema.js";
import { readIfPresent, writeAtomically } from "./atomic-file.js";
import { WorkQueue } from "./work-queue.js";

export class HighMark {
  readonly #path: string;
  #value: number;
  #stored: number;
  /** Writes are sequential: a lower number must not be written last. */
  readonly #writes = new WorkQueue();

  private constructor(path: string, value: number) {
    this.#path = path;
    this.#value = this.#stored = value;
  }

  /** @param damaged creates the error for a file without a valid number. @throws that error, and file errors */
  static async open(path: string, damaged: (cause: unknown) => Error): Promise<HighMark> {
    const content = await readIfPresent(path, 4_096);
    if (content === undefined) return new HighMark(path, 0);
    return new HighMark(
      path,
      v.readJson(v.object({ highest: v.safeInteger }), content, (problem) => damaged(new TypeError(problem))).highest,
    );
  }

  /** 0 initially. */
  get value(): number {
    return this.#value;
  }

  /**
   * Stores `to` if it is higher than the current value. If the write fails, `value` rises all the same, and the next call
   * writes again.
   */
  raise(to: number): Promise<void> {
    return this.#writes.run(() => this.#raise(to));
  }

  /** Same as `raise`, for a process that must not write. */
  raiseInMemory(to: number): void {
    if (to > this.#value) this.#value = to;
  }

  /** Returns to 0, also on disk. */
  reset(): Promise<void> {
    return this.#writes.run(async () => {
      await this.#write(0);
      this.#value = 0;
    });
  }

  async #raise(to: number): Promise<void> {
    this.raiseInMemory(to);
    if (this.#value > this.#stored) await this.#write(this.#value);
  }

  async #write(to: number): Promise<void> {
    await writeAtomically(this.#path, `${JSON.stringify({ highest: to })}\n`);
    this.#stored = to;
  }
}
