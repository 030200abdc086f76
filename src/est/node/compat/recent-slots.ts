/**
 * Remembers for some seconds the slot (serial and start time) with which this member last accepted an EST request, so
 * that a client's retry gets the same slot. Members of older versions mark a serial as used in FROST's first round,
 * even if the signature then fails. A retry with another slot would therefore use a second serial of the device's
 * quota.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { CertificateSlot } from "../../../ca/node/issuing/certificate-slot.js";

const RECENT_SECONDS = 30;

export class RecentSlots {
  /** The slots, by the request's SHA-256 in hex, in order of arrival. */
  readonly #slots = new Map<string, CertificateSlot>();

  /**
   * Stores a request's slot, and drops the slots that are too old.
   * @param request the request's SHA-256
   * @param now seconds since 1970
   */
  remember(request: Uint8Array, { period, k, notBefore }: CertificateSlot, now: number): void {
    for (const [name, slot] of this.#slots) {
      if (isRecent(slot, now)) break;
      this.#slots.delete(name);
    }
    const name = bytesToHex(request);
    this.#slots.delete(name);
    this.#slots.set(name, { period, k, notBefore });
  }

  /** Returns the remembered slot, unless its start time is so old that a member with a fast clock might refuse it. */
  find(request: Uint8Array, now: number): CertificateSlot | undefined {
    const slot = this.#slots.get(bytesToHex(request));
    return slot !== undefined && isRecent(slot, now) ? slot : undefined;
  }
}

function isRecent({ notBefore }: CertificateSlot, now: number): boolean {
  return now <= notBefore + RECENT_SECONDS;
}
