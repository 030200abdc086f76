/**
 * Compares the term keys in an order with those at the seats' registered addresses (docs/protocol/issuer.md, section
 * 3). A term key's signature proves too little, since every old copy of a validator's folder has the TLS key.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { decodeEcdsaRequest } from "../../../base/crypto/ecdsa/messages.js";
import { seatOf } from "../../../base/crypto/ecdsa/term-keys.js";
import { gather } from "../../../committee/core/gather.js";

/** Returns the term keys whose holders could compute the issuer's key from this request, if they are more than f. */
export function trustedTermKeys({ kind, value }: ReturnType<typeof decodeEcdsaRequest>): readonly Uint8Array[] {
  if (kind === "dealKey") return value.receivers;
  if (kind === "dealNonce") return value.signers;
  // In a handover, the previous sharing's commitments show that the dealers have their shares.
  return kind === "takeKey" && value.order.previous === null ? value.dealings.map(({ dealer }) => dealer) : [];
}

export class TermKeyCheck {
  readonly #f: number;
  readonly #fetch: (seat: number) => Promise<Uint8Array>;
  readonly #known = new Map<number, Uint8Array>();
  /** Concurrent orders share one request to a seat. */
  readonly #pending = new Map<number, Promise<Uint8Array>>();

  /** @param fetch returns the term key of the process at a seat's registered address */
  constructor(f: number, fetch: (seat: number) => Promise<Uint8Array>) {
    this.#f = f;
    this.#fetch = fetch;
  }

  /**
   * Returns a seat whose key forbids the order; undefined if there is none. Up to f keys other than the caller's may
   * stay unconfirmed. Otherwise one faulty member could stop every order, by showing its key only to the caller.
   */
  async objection(keys: readonly Uint8Array[], caller: number): Promise<number | undefined> {
    const unknown = keys.filter((key) => !this.#isKnown(key));
    const ofCaller = unknown.filter((key) => seatOf(key) === caller);
    const others = unknown.filter((key) => seatOf(key) !== caller);
    const seats = await Promise.all([this.#confirm(ofCaller, 0), this.#confirm(others, this.#f)]);
    return seats.find((seat) => seat !== undefined);
  }

  /** Returns a seat with an unconfirmed key, unless all keys but `spare` are confirmed. */
  async #confirm(keys: readonly Uint8Array[], spare: number): Promise<number | undefined> {
    if (keys.length <= spare) return undefined;
    const left = new Set(keys);
    const ask = async (key: Uint8Array): Promise<void> => {
      const seat = seatOf(key);
      this.#known.set(seat, Uint8Array.from(await this.#ask(seat)));
      if (!this.#isKnown(key)) throw new Error(`seat ${seat} has another term key`);
      left.delete(key);
    };
    return gather({ members: keys, needed: keys.length - spare, spare, ask }).then(
      () => undefined,
      () => seatOf([...left][0] as Uint8Array),
    );
  }

  #ask(seat: number): Promise<Uint8Array> {
    const answer = this.#pending.get(seat) ?? this.#fetch(seat).finally(() => this.#pending.delete(seat));
    this.#pending.set(seat, answer);
    return answer;
  }

  #isKnown(key: Uint8Array): boolean {
    const known = this.#known.get(seatOf(key));
    return known !== undefined && equalBytes(known, key);
  }
}
