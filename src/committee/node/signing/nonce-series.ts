/**
 * Nonces for commitments that are given out before their message is known. A million devices hold theirs for hours, so
 * the nonces are not stored. Each pair is derived from a secret of this object and from its number, and one bit records
 * that the number is still open. Secret and bits exist only in memory, and are lost together.
 */
import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from "node:crypto";

import type { Randomness } from "../../../base/crypto/bytes.js";

export interface NonceSeriesOptions {
  /** Number of the newest sessions that can be used, a multiple of 8. */
  readonly capacity: number;
  readonly lifetimeSeconds: number;
  readonly nowMilliseconds: () => number;
}

/**
 * Layout of a session ID: u40 number | u32 expiry in seconds since 1970 | MAC. The MAC prevents clients from guessing,
 * and thereby closing, the sessions of others.
 */
const ID = { number: 5, named: 9, length: 16 } as const;

export class NonceSeries {
  readonly #options: NonceSeriesOptions;
  readonly #secret = randomBytes(32);
  readonly #tagKey = randomBytes(32);
  /** A ring with one bit for each open session. */
  readonly #open: Uint8Array;
  #next = 0;

  constructor(options: NonceSeriesOptions) {
    this.#options = options;
    this.#open = new Uint8Array(options.capacity / 8);
  }

  /** Opens a session. Returns its id, 16 bytes, and the randomness of its nonces. */
  open(): { readonly session: Uint8Array; readonly random: Randomness } {
    const number = this.#next++;
    const id = Buffer.alloc(ID.length);
    id.writeUIntBE(number, 0, ID.number);
    id.writeUInt32BE(this.#seconds() + this.#options.lifetimeSeconds, ID.number);
    id.set(this.#tagOf(id), ID.named);
    this.#mark(number, true);
    return { session: Uint8Array.from(id), random: this.#randomnessOf(id) };
  }

  /** Closes a session, and returns the same randomness as `open`. Undefined if it is unknown, used or expired. */
  take(session: Uint8Array): Randomness | undefined {
    const id = Buffer.from(session);
    if (id.length !== ID.length || !timingSafeEqual(this.#tagOf(id), id.subarray(ID.named))) return undefined;
    const number = id.readUIntBE(0, ID.number);
    // The ring has wrapped around, so this number's bit now belongs to a newer session.
    if (number < this.#next - this.#options.capacity) return undefined;
    const wasOpen = this.#mark(number, false);
    return wasOpen && this.#seconds() < id.readUInt32BE(ID.number) ? this.#randomnessOf(id) : undefined;
  }

  /**
   * Closes all sessions by replacing the secrets. The old secret must not survive, because a nonce derived from it and
   * the matching signature share would reveal this member's key share.
   */
  renew(): void {
    for (const key of [this.#secret, this.#tagKey]) key.set(randomBytes(key.length));
  }

  /** Marks a session number as open or closed, and returns whether it was open before. */
  #mark(number: number, isOpen: boolean): boolean {
    const place = number % this.#options.capacity;
    const [at, bit] = [Math.floor(place / 8), 1 << (place % 8)];
    const byte = this.#open[at] as number;
    this.#open[at] = isOpen ? byte | bit : byte & ~bit;
    return (byte & bit) !== 0;
  }

  #seconds(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1000);
  }

  #tagOf(id: Buffer): Buffer {
    const tag = createHmac("sha256", this.#tagKey).update(id.subarray(0, ID.named)).digest();
    return tag.subarray(0, ID.length - ID.named);
  }

  #randomnessOf(id: Buffer): Randomness {
    let calls = 0;
    return (length) => new Uint8Array(hkdfSync("sha256", this.#secret, id, Uint8Array.of(calls++), length));
  }
}
