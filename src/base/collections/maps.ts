/** Helpers that build a map, or modify it in place. */

/** Does the work of `Map.groupBy`, which Node 20 lacks. */
export function groupedBy<T, Key>(all: readonly T[], keyOf: (one: T, at: number) => Key): Map<Key, T[]> {
  const groups = new Map<Key, T[]>();
  for (const [at, one] of all.entries()) {
    const key = keyOf(one, at);
    if (groups.get(key)?.push(one) === undefined) groups.set(key, [one]);
  }
  return groups;
}

/** Replaces a map's entries in place, so that existing references to the map stay valid. */
export function refill<K, V>(map: Map<K, V>, entries: ReadonlyMap<K, V>): void {
  map.clear();
  for (const [key, value] of entries) map.set(key, value);
}

/** Drops all but the last entries of a map. */
export function keepLast<K>(map: Map<K, unknown>, count: number): void {
  for (const key of [...map.keys()].slice(0, -count)) map.delete(key);
}

export function keepOnly<K>(map: Map<K, unknown>, keys: ReadonlySet<K>): void {
  for (const key of map.keys()) if (!keys.has(key)) map.delete(key);
}
