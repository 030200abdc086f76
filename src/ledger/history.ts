/** A value, and the block in which it was set. */
export interface Version<T> {
  readonly block: number;
  readonly value: T;
}

/**
 * A value that changes with blocks, readable as of any block, so that all members get the same answer for the same
 * block.
 */
export class History<T> {
  #versions: Version<T>[];

  /** @param versions by ascending block; they belong to this object from now on */
  constructor(versions: Version<T>[] = []) {
    this.#versions = versions;
  }

  get versions(): readonly Version<T>[] {
    return this.#versions;
  }

  /** Drops the values that were replaced by the end of `block`, except those for which `isKept` is true. */
  prune(block: number, isKept: (value: T, next: T) => boolean = () => false): void {
    this.#versions = this.#versions.filter(({ value }, i, all) => {
      const next = all[i + 1];
      return next === undefined || next.block > block || isKept(value, next.value);
    });
  }

  /** Sets the value from `block` on. Blocks must not decrease; within a block the last value applies. */
  set(block: number, value: T): void {
    const last = this.#versions.at(-1);
    if (last !== undefined && block < last.block) {
      throw new RangeError(`block ${block} was applied after block ${last.block}: events must be in order`);
    }
    if (last?.block === block) this.#versions.pop();
    this.#versions.push({ block, value });
  }

  /** The value at the end of `block`; undefined before the first. */
  at(block: number): T | undefined {
    let low = 0;
    let high = this.#versions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#versions[middle]?.block ?? 0) <= block) low = middle + 1;
      else high = middle;
    }
    return this.#versions[low - 1]?.value;
  }

  /** The values up to `block`, newest first, each with the block in which it was set. */
  *before(block: number): Generator<Version<T>> {
    for (let at = this.#versions.length - 1; at >= 0; at--) {
      const version = this.#versions[at];
      if (version !== undefined && version.block <= block) yield version;
    }
  }

  /** All values in order. */
  values(): readonly T[] {
    return this.#versions.map(({ value }) => value);
  }

  get latest(): T | undefined {
    return this.#versions.at(-1)?.value;
  }
}
