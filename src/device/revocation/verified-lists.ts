/** Remembers which CRLs were valid, since a device asks about the same list every few seconds. */

interface Known<T> {
  readonly under: readonly unknown[];
  /** The time of the verification, in seconds since 1970. */
  readonly at: number;
  readonly result: T;
}

export class VerifiedLists<T extends { readonly nextUpdate: number }> {
  /** By the identity of the array, which no part of the agent changes. */
  readonly #known = new WeakMap<Uint8Array, Known<T>>();

  /**
   * Returns the result of `verify`, or its earlier one if the list has not expired since and the clock has not gone back.
   * @param under the keys and certificates on which the result depends, compared by identity
   */
  remember(list: Uint8Array, under: readonly unknown[], now: number, verify: () => T): T {
    const known = this.#known.get(list);
    const isSame = known?.under.every((one, i) => one === under[i]) === true;
    if (isSame && known.at <= now && now < known.result.nextUpdate) return known.result;
    const result = verify();
    this.#known.set(list, { under, at: now, result });
    return result;
  }
}
