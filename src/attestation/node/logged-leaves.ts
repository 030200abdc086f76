/**
 * Remembers the Merkle leaves (record hashes) of the attestation log's newest batches, so that no record is logged
 * twice. A logged record can reach a member again if the machine repeats its request, or if members that have not read
 * the batch still report it.
 */
import { leafOf, summaryOf } from "./record-summary.js";

export class LoggedLeaves {
  /** Maps each batch number to the batch's leaves in hex and the time of its newest record. */
  readonly #batches = new Map<number, { readonly leaves: ReadonlySet<string>; readonly issued: number }>();

  has(leaf: string): boolean {
    for (const { leaves } of this.#batches.values()) if (leaves.has(leaf)) return true;
    return false;
  }

  /** @returns the time of the batch's newest record, seconds since 1970 */
  add(number: number, payloads: readonly Uint8Array[]): number {
    const leaves = new Set(payloads.map(leafOf));
    const issued = payloads.reduce((newest, payload) => Math.max(newest, summaryOf(payload).issued), 0);
    this.#batches.set(number, { leaves, issued });
    return issued;
  }

  /** Forgets batches before number `newest` whose records are all older than `time`. */
  forget(newest: number, time: number): void {
    for (const [number, { issued }] of this.#batches)
      if (number < newest && issued < time) this.#batches.delete(number);
  }
}
