/** Notes in the client's trust book how custodians do their parts of one operation. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Selection } from "../core/selection.js";
import type { ShareHolder } from "../core/share-holders.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Target } from "../core/mandate.js";
import type { TrustBook } from "./trust-book.js";

export class PartWatch {
  readonly #trust: TrustBook;
  readonly #selection: Selection | undefined;
  /** Custodians that refused the operation. */
  readonly #refusing: Target[] = [];

  constructor(trust: TrustBook, selection: Selection | undefined) {
    this.#trust = trust;
    this.#selection = selection;
  }

  /** Round one. Its time is not measured, since it may include that of a new connection. */
  async begun<T>(holder: ShareHolder, target: Target, asked: Promise<T>, abort?: AbortSignal): Promise<T> {
    const start = performance.now();
    try {
      return await asked;
    } catch (error) {
      // Others were faster: that is a failure only if this one took longer than usual.
      const milliseconds = performance.now() - start;
      if (abort?.aborted) {
        const isLate = milliseconds > (this.#selection?.patienceWith(holder.custodian) ?? Infinity);
        if (isLate) this.#trust.note(target.pin, { kind: "failed", milliseconds });
      } else if (isUnreachable(error)) this.#trust.note(target.pin, { kind: "failed" });
      else if (codeOf(error) !== "custody-quota") this.#refusing.push(target);
      throw error;
    }
  }

  /** Round two, on the connection of the first one. */
  async performed<T>({ pin }: Target, asked: Promise<T>): Promise<T> {
    const start = performance.now();
    try {
      const part = await asked;
      this.#trust.note(pin, { kind: "correct", milliseconds: performance.now() - start });
      // Enough others have admitted it.
      for (const refusing of this.#refusing.splice(0)) this.#trust.note(refusing.pin, { kind: "failed" });
      return part;
    } catch (error) {
      if (isUnreachable(error)) this.#trust.note(pin, { kind: "failed" });
      throw error;
    }
  }

  /** Notes parts that do not belong to their verification keys, or cannot be read. Other reasons are noted where they occur. */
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
