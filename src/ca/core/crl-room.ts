/**
 * Shares the room of a CRL among registrars (docs/protocol/certificates.md, section 4.1). If there are too many
 * entries, only the registrars with the most lose some, so that none can end the list or displace a smaller one.
 */

/** Maximum length of an entry. */
export const CRL_ENTRY_BYTES = 52;
/** Maximum number of devices' entries. They and all single revocations fit into 64 MiB. */
export const CRL_ROOM = 1_000_000;

export interface FittedEntries {
  /** The entries that fit, ascending. */
  readonly places: Float64Array;
  /** The registrars that have lost entries. */
  readonly crowded: readonly string[];
}

export class CrlRoom {
  readonly #room: number;
  /** Entries by registrar and rank. */
  readonly #shares = new Map<string, number[][]>();

  constructor(room = CRL_ROOM) {
    this.#room = room;
  }

  /** Returns whether further entries of this registrar and rank cannot change the result. */
  isFull(registrar: string, rank: number): boolean {
    return (this.#shares.get(registrar)?.[rank]?.length ?? 0) > this.#room;
  }

  /** @param rank a registrar loses its entries of the highest rank first, and of those the last added */
  add(registrar: string, rank: number, place: number): void {
    let ranks = this.#shares.get(registrar);
    if (ranks === undefined) this.#shares.set(registrar, (ranks = []));
    const places = (ranks[rank] ??= []);
    if (places.length <= this.#room) places.push(place);
  }

  fit(): FittedEntries {
    const shares = [...this.#shares].map(([registrar, ranks]) => ({ registrar, own: ranks.flat() }));
    shares.sort((a, b) => a.own.length - b.own.length);
    const total = shares.reduce((sum, { own }) => sum + own.length, 0);
    const [places, crowded] = [new Float64Array(Math.min(total, this.#room)), [] as string[]];
    let used = 0;
    for (const [i, { registrar, own }] of shares.entries()) {
      const kept = own.slice(0, Math.floor((this.#room - used) / (shares.length - i)));
      if (kept.length < own.length) crowded.push(registrar);
      places.set(kept, used);
      used += kept.length;
    }
    return { places: places.subarray(0, used).sort(), crowded };
  }
}
