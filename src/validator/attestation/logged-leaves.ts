/**
 * Leaves of the newest batches on the ledger. A record can reach a member again after its batch: the machine repeats its request,
 * or members that have not read the batch still report it.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeAttestationPayload } from "../../certificate/attestation-record.js";
import { attestationLeaf } from "../../protocol/attestation-chain.js";

export class LoggedLeaves {
  /** By number: the leaves in hexadecimal, and the time of the newest record. */
  readonly #batches = new Map<number, { readonly leaves: ReadonlySet<string>; readonly issued: number }>();

  has(leaf: string): boolean {
    return [...this.#batches.values()].some(({ leaves }) => leaves.has(leaf));
  }

  /** @returns the time of the batch's newest record, seconds since 1970 */
  add(number: number, payloads: readonly Uint8Array[]): number {
    const leaves = new Set(payloads.map((payload) => bytesToHex(attestationLeaf(payload))));
    const issued = Math.max(0, ...payloads.map((payload) => decodeAttestationPayload(payload).issued));
    this.#batches.set(number, { leaves, issued });
    return issued;
  }

  /** Forgets batches before number `newest` whose records are all older than `time`. */
  forget(newest: number, time: number): void {
    for (const [number, { issued }] of this.#batches)
      if (number < newest && issued < time) this.#batches.delete(number);
  }
}
