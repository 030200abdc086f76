/**
 * A verifier's memory of revocation heads, which refuses older ones: otherwise an attacker could present an old list.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";

/** The newest head seen, which must be stored permanently. */
export interface HeadMark {
  readonly number: number;
  /** Seconds since 1970. */
  readonly issued: number;
}

/** Number of verified signatures cached for the newest head, which is signed by each of the two group keys. */
const KEPT = 4;

/**
 * Remembers the newest verified revocation head, so that a verifier can reject older heads.
 * @example
 * ```ts
 * let stored;
 * const memory = new HeadMemory(stored, (mark) => (stored = mark));
 * verifyDrlHead(decodeDrlProof(drlProof), trust, now, memory, checks);
 * stored.number; // => head.number
 * ```
 */
export class HeadMemory {
  #mark: HeadMark | undefined;
  readonly #store: (mark: HeadMark) => void;
  #verified: readonly Uint8Array[] = [];

  /**
   * @param mark the stored value, or undefined initially
   * @param store stores a newer value durably before it returns; if it throws, the verification throws too
   */
  constructor(mark: HeadMark | undefined, store: (mark: HeadMark) => void) {
    this.#mark = mark;
    this.#store = store;
  }

  get mark(): HeadMark | undefined {
    return this.#mark;
  }

  /** A lower bound of the current time: the clock, or without a clock the time of the newest head. */
  lowerBound(clock: number | undefined): number | undefined {
    return clock ?? this.#mark?.issued;
  }

  /**
   * Rejects a head that is older than the newest one seen.
   * @param since time when the current keys replaced others: earlier head numbers do not restrict later heads, since an
   *   attacker with the old keys could have signed any number
   * @throws Refusal `head-rollback`
   */
  checkOrder({ number, issued }: HeadMark, since = Infinity): void {
    const mark = this.#mark;
    if (mark === undefined) return;
    const isOfNewKeys = mark.issued <= since && since < issued;
    if (issued < mark.issued || (number < mark.number && !isOfNewKeys)) {
      throw new Refusal("head-rollback", `head ${number} is older than head ${mark.number}, which was seen before`);
    }
  }

  /** Whether `statement` (message, signer and signature) belongs to the newest head and was already verified. */
  isVerified(statement: Uint8Array): boolean {
    return this.#verified.some((known) => equalBytes(known, statement));
  }

  /** Stores a head after its order (`checkOrder`) and its signature were verified. */
  remember({ number, issued }: HeadMark, statement: Uint8Array): void {
    if (number !== this.#mark?.number || issued !== this.#mark.issued) {
      this.#store({ number, issued });
      this.#mark = { number, issued };
      this.#verified = [];
    }
    this.#verified = [...this.#verified.slice(1 - KEPT), statement];
  }
}
