import { flatten } from "./flatten.js";

/** A map with a limited number of entries, for caches and for tables that remote clients can fill. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #capacity: number;
  readonly #onEvict: ((value: Value) => void) | undefined;

  /** @param onEvict releases a value that is dropped for lack of room */
  constructor(capacity: number, onEvict?: (value: Value) => void) {
    super();
    this.#capacity = capacity;
    this.#onEvict = onEvict;
  }

  /** Stores the entry as the newest one, and drops the oldest if there is no room. `get` does not change the order. */
  override set(key: Key, value: Value): this {
    flatten(key);
    this.delete(key);
    super.set(key, value);
    if (this.size > this.#capacity) {
      const [oldest, evicted] = this.entries().next().value as [Key, Value];
      this.delete(oldest);
      this.#onEvict?.(evicted);
    }
    return this;
  }

  /** Returns the cached value, or caches the result of `make`, and marks the entry as newest. Errors are not cached. */
  remember(key: Key, make: () => Value): Value {
    const value = this.has(key) ? (this.get(key) as Value) : make();
    this.set(key, value);
    return value;
  }
}
