/**
 * Decides which slot an EST request may have (docs/protocol/est.md, "Repeated requests"). The record of an authorisation
 * is the claim of its serial, with the certificate's entry. A request repeats it if it yields the claimed bytes. Nothing
 * is stored about the request itself, so a repeat is recognised exactly as long as the claim lasts, also by later
 * committees.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { refused } from "../../base/statements/errors.js";
import { certificateSerial } from "../../ca/core/certificate.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { type CertificateSlot, RETRY_RULE } from "../../ca/node/issuing/certificate-slot.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import { unlessRefused } from "../../ca/node/record/requesters.js";
import { type CertificateEntry, certificateOf, hexOf, isMark } from "../../ca/record/entries.js";
import { repeatableFrom } from "../core/est-issuance.js";
import { checkReserve } from "../core/quota-reserve.js";
import { type JudgedRequest, type UseRecords, firstUseOf, proofUsed } from "./single-use.js";

/** Seconds after the use of a code or handshake in which `RETRY_RULE.anySlot` applies to it. */
const RETRY_SECONDS = 30;
/** Slots of one period that `RETRY_RULE.anySlot` can give a request without a fresh proof: the first, and a spare. */
const MAXIMUM_SLOTS = 2;
/** Number of a key's newest claims with which a request is compared. Each comparison builds a certificate. */
const COMPARED = 16;

type Records = UseRecords & Pick<IssuingOptions, "issued" | "context" | "nowSeconds">;

/** A certificate whose serial is claimed. */
interface ClaimedCertificate {
  readonly slot: CertificateSlot;
  /** TBSCertificate, DER. */
  readonly message: Uint8Array;
}

/** A judged request, as this member's records see it. Each method reads the records anew. */
export class Authorisation {
  readonly #records: Records;
  readonly #order: JudgedRequest;
  readonly #messageAt: (slot: CertificateSlot) => Uint8Array;

  /** @param messageAt judges the same request with another slot, and returns its TBSCertificate */
  constructor(records: Records, order: JudgedRequest, messageAt: (slot: CertificateSlot) => Uint8Array) {
    this.#records = records;
    this.#order = order;
    this.#messageAt = messageAt;
  }

  /**
   * Returns the certificate that an EST server should deliver again, if any.
   * @throws SwarmkeepError `code-used`, `handshake-used`
   */
  repeated(): ClaimedCertificate | undefined {
    const usedAt = this.#usedAt();
    const [newest] = this.#earlier(usedAt);
    if (newest === undefined && !this.#mayMove(usedAt)) throw proofUsed(this.#order);
    return newest;
  }

  /**
   * Checks that this member may sign the request with its slot. A refusal names the slot to repeat instead.
   * @param rule one of `RETRY_RULE`
   * @param isLate whether the slot's time has passed; the caller then has to confirm that an honest member signed it
   * @throws SwarmkeepError `request-used`, `code-used`, `handshake-used`, `quota-exceeded`
   */
  assertSlot(rule: number, isLate: boolean): void {
    const [order, usedAt] = [this.#order, this.#usedAt()];
    const { serial, message, code, handshake } = order;
    if (isLate || this.#records.issued.hasClaim(serial, message)) return;
    const isFresh = usedAt === undefined && (code ? !this.#records.codeUses.has(code) : handshake !== undefined);
    const slots = this.#earlier(usedAt).map(({ slot }) => slot);
    const hasSpare = isFresh || slots.filter(({ period }) => period === serial.period).length < MAXIMUM_SLOTS;
    const isReleased = rule === RETRY_RULE.anySlot && hasSpare;
    if (!this.#mayMove(usedAt) || (slots.length > 0 && !isReleased)) {
      if (code !== undefined || slots.length === 0) throw proofUsed(order, slots[0]);
      throw refused(
        "request-used",
        `device ${serial.index} already has this certificate, which is not due for renewal`,
        "Send the request again to get that certificate.",
        { ...slots[0] },
      );
    }
    checkReserve(order.context, () => isFresh || this.#isForNewKey());
  }

  /** Names the rate limits of the request. Requests that others can replay must not keep a fresh proof waiting. */
  lane(): string {
    const { serial, code, handshake } = this.#order;
    if (code !== undefined) return `${serial.index} ${hexOf(code.codeHash)}`;
    return `${serial.index} ${handshake ? "handshake" : this.#isForNewKey() ? "new key" : "request"}`;
  }

  /** A request for a key that the device has never had cannot be the replay of one that was served. */
  #isForNewKey(): boolean {
    return this.#order.isKeyAgreed && this.#entriesOfKey().length === 0;
  }

  #usedAt(): number | undefined {
    return firstUseOf(this.#records, this.#order, this.#records.nowSeconds());
  }

  #mayMove(usedAt: number | undefined): boolean {
    return usedAt === undefined || this.#records.nowSeconds() <= usedAt + RETRY_SECONDS;
  }

  #entriesOfKey(): CertificateEntry[] {
    const { index, key } = this.#order.fields;
    const [entries, hash] = [this.#records.issued.certificates.ofDevice(index), hexOf(hashOfKey(key))];
    return entries.flatMap((entry) => (isMark(entry) ? [] : certificateOf(entry))).filter((one) => one.key === hash);
  }

  /** Returns the claimed certificates that the request repeats and that are not due for renewal, the newest first. */
  #earlier(usedAt: number | undefined): ClaimedCertificate[] {
    const { issued, context, nowSeconds } = this.#records;
    const { fields, code, handshake, renewed } = this.#order;
    if (code !== undefined && usedAt === undefined) return [];
    const entries = this.#entriesOfKey();
    const open = entries.filter((one) => one.way === "est" && nowSeconds() < repeatableFrom(one)).slice(-COMPARED);
    if (open.length === 0) return [];
    // A client that proves to hold a certificate gets a newer one. The first renewal of a key needs no such proof,
    // since a replay gains one serial from it, and only once.
    const isFirstRenewal =
      renewed !== undefined &&
      entries.every((one) => one.notBefore > renewed.notBefore || one.serial === hexOf(renewed.serial));
    const held = handshake !== undefined || isFirstRenewal ? renewed : undefined;
    const found: ClaimedCertificate[] = [];
    for (const claimed of issued.claimedSerials(fields.index).toReversed()) {
      const serial = certificateSerial({ ...claimed, meshId: context.meshId });
      if (found.length === MAXIMUM_SLOTS || (held !== undefined && equalBytes(serial, held.serial))) break;
      const hex = hexOf(serial);
      for (const { notBefore } of open.filter((one) => one.serial === hex && one.notBefore >= (held?.notBefore ?? 0))) {
        const slot = { period: claimed.period, k: claimed.k, notBefore };
        const message = unlessRefused(() => this.#messageAt(slot));
        if (message !== undefined && issued.hasClaim(claimed, message)) found.push({ slot, message });
      }
    }
    return found;
  }
}
