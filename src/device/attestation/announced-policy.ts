/**
 * The appraisal policy that members announce with their signed time (docs/protocol/attestation.md, section 7). It takes
 * f + 1 members to cause a renewal, which uses the device's quota.
 */
import { type PolicyNews, policyNewsIn } from "../../attestation/core/policy-news.js";
import type { ClientAnswer } from "../../base/net/client.js";
import type { Certificate } from "../../ca/core/certificate.js";

export class AnnouncedPolicy {
  /** Each seat's newest announcement since the last certificate. */
  readonly #heard = new Map<number, PolicyNews | undefined>();

  hear(seat: number, { headers }: Pick<ClientAnswer, "headers">): void {
    this.#heard.set(seat, policyNewsIn(headers));
  }

  /**
   * Returns whether the certificate was not issued under the announced policy. Its start alone does not show that,
   * because members apply a policy only once its block is final.
   */
  outdates({ notBefore, expires }: Certificate, f: number): boolean {
    const isLater = (news?: PolicyNews): boolean =>
      news !== undefined && (notBefore < news.since || expires - notBefore > news.maximumAge);
    return [...this.#heard.values()].filter(isLater).length > f;
  }

  /** Returns whether more than f members have announced any policy. */
  isAnnounced(f: number): boolean {
    return [...this.#heard.values()].filter((news) => news !== undefined).length > f;
  }

  forget(): void {
    this.#heard.clear();
  }
}
