/** Results of a function for its most recent arguments, where the same few return often. */
export class Recent<Result> {
  readonly #results = new Map<string, Result>();
  readonly #capacity: number;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Returns the stored result for these bytes, or calls `make`, whose errors are not stored. */
  of(bytes: Uint8Array, make: () => Result): Result {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
    const known = this.#results.get(key);
    if (known !== undefined) {
      // The least recently used result is the first.
      this.#results.delete(key);
      this.#results.set(key, known);
      return known;
    }
    const result = make();
    const [oldest] = this.#results.keys();
    if (oldest !== undefined && this.#results.size >= this.#capacity) this.#results.delete(oldest);
    this.#results.set(key, result);
    return result;
  }
}
