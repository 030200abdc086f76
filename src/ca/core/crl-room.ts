/**
 * Divides a CRL's limited number of entries, its room, among registrars (docs/protocol/certificates.md, section 4.1).
 * If there are too many entries, only the registrars with the most lose some. So no registrar can make the CRL too
 * large to publish, or push out the entries of a registrar that has fewer.
 *
 * An entry is given as an ordinal: one number that encodes a device's index and one of its possible serials
 * (`ordinalOf` in crl-reports.ts). Its drop order compares it with its registrar's other entries: 0 is dropped last
 * (`dropOrderOf` in ../node/revocation/listed-devices.ts).
 */

/** Maximum length of an entry. */
export const CRL_ENTRY_BYTES = 52;
/** Maximum number of entries for devices. With those of individually revoked certificates, they fit into 64 MiB. */
export const CRL_ROOM = 1_000_000;

export interface FittedEntries {
  /** The entries that fit, ascending. */
  readonly ordinals: Float64Array;
  /** The registrars whose entries did not all fit. */
  readonly crowded: readonly string[];
}

export class CrlRoom {
  readonly #room: number;
  /** Entries by registrar and drop order. */
  readonly #shares = new Map<string, number[][]>();

  constructor(room = CRL_ROOM) {
    this.#room = room;
  }

  /** Returns whether further entries of this registrar and drop order cannot change the result. */
  isFull(registrar: string, dropOrder: number): boolean {
    return (this.#shares.get(registrar)?.[dropOrder]?.length ?? 0) > this.#room;
  }

  /**
   * Adds an entry. If a registrar has too many, those with the largest `dropOrder` are dropped, the last added first.
   */
  add(registrar: string, dropOrder: number, ordinal: number): void {
    let byOrder = this.#shares.get(registrar);
    if (byOrder === undefined) this.#shares.set(registrar, (byOrder = []));
    const ordinals = (byOrder[dropOrder] ??= []);
    // Keep one entry more than can fit, so that `fit` notices the overflow.
    if (ordinals.length <= this.#room) ordinals.push(ordinal);
  }

  /** Selects the entries that fit. From the smallest registrar up, each gets at most an equal part of what is left. */
  fit(): FittedEntries {
    const shares = [...this.#shares].map(([registrar, byOrder]) => ({ registrar, own: byOrder.flat() }));
    shares.sort((a, b) => a.own.length - b.own.length);
    const total = shares.reduce((sum, { own }) => sum + own.length, 0);
    const [ordinals, crowded] = [new Float64Array(Math.min(total, this.#room)), [] as string[]];
    let used = 0;
    for (const [i, { registrar, own }] of shares.entries()) {
      const kept = own.slice(0, Math.floor((this.#room - used) / (shares.length - i)));
      if (kept.length < own.length) crowded.push(registrar);
      ordinals.set(kept, used);
      used += kept.length;
    }
    return { ordinals: ordinals.subarray(0, used).sort(), crowded };
  }
}
