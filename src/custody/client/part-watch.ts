/**
 * Records in the reputation store how each custodian performs during one operation. In the operation's first round
 * custodians accept or refuse it, and in the second they use their shares.
 */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Selection } from "../core/selection.js";
import type { ShareHolder } from "../core/share-holders.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Target } from "../core/mandate.js";
import type { ReputationStore } from "./reputation-store.js";

/** Timers count whole milliseconds, so they can end this much earlier than `performance.now` measures. */
const TIMER_ERROR_MILLISECONDS = 2;

export class PartWatch {
  readonly #trust: ReputationStore;
  readonly #selection: Selection | undefined;
  /** Custodians that refused the operation. */
  readonly #refusing: Target[] = [];

  constructor(trust: ReputationStore, selection: Selection | undefined) {
    this.#trust = trust;
    this.#selection = selection;
  }

  /**
   * Observes a first-round request. Latency is not recorded on success, since it may include setting up the connection.
   */
  async begun<T>(holder: ShareHolder, target: Target, asked: Promise<T>, abort?: AbortSignal): Promise<T> {
    const start = performance.now();
    try {
      return await asked;
    } catch (error) {
      // A request that was aborted because other custodians were faster counts as a failure only if it was unusually
      // slow.
      const milliseconds = performance.now() - start;
      if (abort?.aborted) {
        const patience = this.#selection?.patienceWith(holder.custodian) ?? Infinity;
        const isLate = milliseconds > patience - TIMER_ERROR_MILLISECONDS;
        if (isLate) this.#trust.note(target.pin, { kind: "failed", milliseconds });
      } else if (isUnreachable(error)) this.#trust.note(target.pin, { kind: "failed" });
      else if (codeOf(error) !== "custody-quota") this.#refusing.push(target);
      throw error;
    }
  }

  /** Observes a second-round request, which reuses the connection and so gives a fair latency sample. */
  async performed<T>({ pin }: Target, asked: Promise<T>): Promise<T> {
    const start = performance.now();
    try {
      const part = await asked;
      this.#trust.note(pin, { kind: "correct", milliseconds: performance.now() - start });
      // Enough custodians accepted the operation, so count the earlier refusals as failures.
      for (const refusing of this.#refusing.splice(0)) this.#trust.note(refusing.pin, { kind: "failed" });
      return part;
    } catch (error) {
      if (isUnreachable(error)) this.#trust.note(pin, { kind: "failed" });
      throw error;
    }
  }

  /**
   * Records a partial result that fails verification or cannot be decoded. `begun` and `performed` record other
   * failures.
   */
  leftOut({ pin }: Target, error: unknown): void {
    if (error instanceof CryptoError) this.#trust.note(pin, { kind: "wrong" });
    else if (error instanceof Refusal) this.#trust.note(pin, { kind: "failed" });
  }
}

function isUnreachable(error: unknown): boolean {
  return (error instanceof SwarmkeepError && error.kind === "network") || codeOf(error) === "wrong-key";
}

function codeOf(error: unknown): string | undefined {
  return error instanceof SwarmkeepError ? error.code : undefined;
}
