/**
 * A verifier's memory of revocation heads. It accepts an older head only where that cannot undo a revocation
 * (docs/protocol/ledger.md, section 1.7).
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import {
  type DeviceProof,
  type HeadMark,
  type SeenHead,
  compareHeads,
  isKnownClear,
  listOf,
  markOfHead,
  mergeMarks,
  wasListed,
} from "./head-mark.js";

export type { DeviceProof, HeadMark, KnownList, KnownListing, KnownProof, SeenHead } from "./head-mark.js";

/** A head that is shown to a verifier, with the circumstances that decide whether it may be an older one. */
export interface ShownHead {
  readonly head: SeenHead & { readonly root: Uint8Array; readonly expires: number };
  /** A verified proof under the head, in which the device's bit is not set. */
  readonly proof?: DeviceProof | undefined;
  /** The time of receipt, if the proof came in a signed message. */
  readonly receivedAt?: number | undefined;
}

/** Number of verified signatures that are cached: neighbours show several heads, under either group key. */
const KEPT = 16;

/**
 * Remembers the newest verified revocation head and what it has seen of the list, so that no older head undoes a
 * revocation.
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
  readonly #load: () => HeadMark | undefined;
  #verified: readonly Uint8Array[] = [];
  #isStored = true;

  /**
   * @param mark the stored value, or undefined initially
   * @param store stores a newer value durably before it returns; if it throws, the verification throws too, and the
   * value still counts in this process
   * @param load returns what other processes have stored since the last call, if they share the memory
   */
  constructor(mark: HeadMark | undefined, store: (mark: HeadMark) => void, load?: () => HeadMark | undefined) {
    this.#mark = mark;
    this.#store = store;
    this.#load = load ?? (() => undefined);
  }

  get mark(): HeadMark | undefined {
    const loaded = this.#load();
    if (loaded !== undefined) this.#mark = mergeMarks(this.#mark, loaded);
    return this.#mark;
  }

  /** A lower bound of the current time: the clock, or without a clock the time of the newest head. */
  lowerBound(clock: number | undefined): number | undefined {
    return clock ?? this.mark?.issued;
  }

  /**
   * Rejects a head that is older than the newest one seen, whatever its list.
   * @param _since ignored: the later head is the newer one under any keys
   * @throws Refusal `head-rollback`
   */
  checkOrder(head: HeadMark, _since?: number): void {
    const { mark } = this;
    if (mark !== undefined && compareHeads(head, mark) < 0) throw rollback(head, mark, "");
  }

  /**
   * Rejects a head that could undo a revocation. An older head passes if it has the newest list, or if its proof is of
   * a device that is known not to be in that list.
   * @throws Refusal `head-rollback`
   */
  checkShown({ head, proof, receivedAt }: ShownHead): void {
    const { mark } = this;
    if (mark === undefined || compareHeads(head, mark) >= 0) return;
    const list = listOf(mark);
    const isClear = list.root === bytesToHex(head.root) || (proof !== undefined && isKnownClear(list, proof));
    const unknown = ", and it is not known that the list has stayed the same for this device";
    if (receivedAt === undefined || proof === undefined) {
      // A head that had expired when the newest was issued gets no grace: there was no outage.
      if (!(mark.issued < head.expires)) throw rollback(head, mark, "");
      if (!isClear) throw rollback(head, mark, unknown);
      return;
    }
    if (head.expires <= mark.issued && mark.issued <= receivedAt) throw rollback(head, mark, "");
    if (isClear) return;
    if (wasListed(list, proof.index, head.issued, receivedAt)) {
      throw rollback(head, mark, `, and device ${proof.index} has been revoked or held since`);
    }
    // Queues deliver messages in any order, so the heads of other messages count only by the words that they have shown.
    const isOvertaken = head.issued < list.obtained && list.obtained <= receivedAt;
    if (isOvertaken || head.issued < list.dropped) throw rollback(head, mark, unknown);
  }

  /** Whether `statement` (message, signer and signature) was verified recently. */
  isVerified(statement: Uint8Array): boolean {
    return this.#verified.some((known) => equalBytes(known, statement));
  }

  /**
   * Stores what a head adds to the memory, after its signature was verified.
   * @param proof a verified proof under the head, also one that shows a revocation
   */
  remember(head: SeenHead, statement: Uint8Array, proof?: DeviceProof, isMessage = false): void {
    const { mark } = this;
    const merged = mergeMarks(mark, markOfHead(head, proof, isMessage));
    this.#mark = merged;
    if (merged !== mark) this.#isStored = false;
    if (!this.#isStored) this.#store(merged);
    this.#isStored = true;
    if (!this.isVerified(statement)) this.#verified = [...this.#verified.slice(1 - KEPT), statement];
  }
}

/**
 * Rejects a verification without a memory, which would accept a device's old proof after seeing its revocation.
 * @throws SwarmkeepError `memory-missing`
 */
export function expectMemory(memory: HeadMemory): void {
  if (typeof memory?.remember === "function") return;
  throw new SwarmkeepError("a verifier needs `memory`, in which it keeps the revocations that it has seen", {
    kind: "usage",
    code: "memory-missing",
    advice: "Pass the `memory` of openVerifier, or one HeadMemory for all verifications.",
  });
}

function rollback(head: HeadMark, mark: HeadMark, reason: string): Refusal {
  return new Refusal(
    "head-rollback",
    `head ${head.number} is older than head ${mark.number}, which was seen before${reason}`,
  );
}
