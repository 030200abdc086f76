/**
 * Serial and time with which this member last accepted a request of an EST client, for some seconds. Members of the
 * releases record the serial in the first round already, so a repeat with other terms would cost the device one.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { EstRequest } from "../../core/est/est-request.js";

/** Values chosen by the EST server (docs/protocol.md, section 14.4). */
export type Terms = Pick<EstRequest, "period" | "k" | "notBefore">;

export function isSameTerms(a: Terms, b: Terms): boolean {
  return a.period === b.period && a.k === b.k && a.notBefore === b.notBefore;
}

const RECENT_SECONDS = 30;

export class RecentTerms {
  /** By the hex of the request's SHA-256, in the order of arrival. */
  readonly #terms = new Map<string, Terms>();

  /**
   * @param request its SHA-256
   * @param now seconds since 1970
   */
  remember(request: Uint8Array, { period, k, notBefore }: Terms, now: number): void {
    for (const [name, terms] of this.#terms) {
      if (isRecent(terms, now)) break;
      this.#terms.delete(name);
    }
    const name = bytesToHex(request);
    this.#terms.delete(name);
    this.#terms.set(name, { period, k, notBefore });
  }

  /** Returns undefined if there are none, or if they are so old that a member with a fast clock might refuse them. */
  find(request: Uint8Array, now: number): Terms | undefined {
    const terms = this.#terms.get(bytesToHex(request));
    return terms !== undefined && isRecent(terms, now) ? terms : undefined;
  }
}

function isRecent({ notBefore }: Terms, now: number): boolean {
  return now <= notBefore + RECENT_SECONDS;
}
