/**
 * Rules by which a request of an EST client, its code and its handshake give one certificate, however often the request
 * is repeated (docs/protocol.md, section 14.2). A member that has sent a share is bound to the terms of that
 * certificate, and names them when it refuses others.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { type EstOrder, repeatableFrom } from "../../core/est/est-issuance.js";
import type { OpenCode } from "./code-book.js";
import type { CodeUses } from "./code-uses.js";
import { type Terms, isSameTerms } from "./recent-terms.js";
import type { UseBook } from "./use-book.js";

export type Order = EstOrder<OpenCode>;

export interface UseRecords {
  /** The requests and proofs that this member has signed for. */
  readonly uses: UseBook;
  /** The codes that any member has signed for. */
  readonly codeUses: Pick<CodeUses, "isSpent" | "record">;
}

/**
 * Values of `number` in the first round. With `any`, which is all that servers of the releases send, a member accepts
 * other terms for `RETRY_SECONDS`: that frees a request whose signers were bound to different ones.
 */
export const TERMS = { any: 0, same: 1 } as const;
export const RETRY_SECONDS = 30;

export function termsOf({ serial: { period, k }, fields: { notBefore } }: Order): Terms {
  return { period, k, notBefore };
}

/**
 * Checks that an EST server may take up a request: it is new, or can be repeated.
 * @throws SwarmkeepError `code-used`, `handshake-used`, `request-used`
 */
export function expectOpen(records: UseRecords, order: Order, now: number): void {
  expectRepeatable(records, order, now);
  if (order.code !== undefined && records.uses.find(deliveryOf(order.code), now) !== undefined)
    throw alreadyUsed(order);
}

function expectRepeatable({ uses, codeUses }: UseRecords, order: Order, now: number): void {
  const { code, handshake, identity } = order;
  // Records of the releases have no terms.
  const hasTerms = uses.find(identity, now)?.terms !== undefined;
  const isSpent = (what: Uint8Array): boolean =>
    uses.isUsed(what, identity, now) || (!hasTerms && now > (uses.find(what, now)?.at ?? now) + RETRY_SECONDS);
  if (code !== undefined && isSpent(code.codeHash)) throw alreadyUsed(order);
  // A member that is bound to the terms of this request can only sign the same certificate again.
  if (!hasTerms && codeUses.isSpent(order)) throw alreadyUsed(order);
  if (handshake !== undefined && isSpent(handshake.identity)) throw handshakeUsed();
  if (isSpent(identity)) throw alreadyUsed(order);
}

/** Checks that a member may sign a request with these terms. @param rule one of `TERMS` @throws as `expectOpen` */
export function expectUnused(records: UseRecords, order: Order, rule: number, now: number): void {
  expectRepeatable(records, order, now);
  const use = records.uses.find(order.identity, now);
  if (use?.terms === undefined || isSameTerms(use.terms, termsOf(order))) return;
  if (rule !== TERMS.any || now > use.at + RETRY_SECONDS) throw alreadyUsed(order, use.terms);
}

/** Records a request and its proof as used, durably. @throws as `expectUnused` */
export async function recordUse(records: UseRecords, order: Order, rule: number, now: number): Promise<void> {
  const { code, handshake, fields, identity } = order;
  const { uses, codeUses } = records;
  // Without an await in between, so that no other request can pass the check meanwhile.
  expectUnused(records, order, rule, now);
  await Promise.all([
    code && uses.use(code.codeHash, identity, code.expiry, now),
    codeUses.record(order),
    handshake && uses.use(handshake.identity, identity, handshake.until, now),
    uses.use(identity, identity, repeatableFrom(fields), now, termsOf(order)),
  ]);
}

/** Records that a client gets the certificate for its code from this server, which then refuses the code. */
export async function recordDelivery(uses: UseBook, { code, identity }: Order, now: number): Promise<void> {
  if (code !== undefined) await uses.use(deliveryOf(code), identity, code.expiry, now);
}

function deliveryOf({ codeHash }: OpenCode): Uint8Array {
  return sha256(codeHash);
}

export function isUsedError({ code }: SwarmkeepError): boolean {
  return code === "request-used" || code === "code-used";
}

/** Returns the terms that a member has named in its refusal; it may lie. */
export function termsIn(refusal: SwarmkeepError): Terms[] {
  const { period, k, notBefore } = refusal.details;
  const isValid = [period, k, notBefore].every((value) => Number.isSafeInteger(value) && (value as number) >= 0);
  return isUsedError(refusal) && isValid ? [{ period, k, notBefore } as Terms] : [];
}

function alreadyUsed({ code, serial }: Order, terms?: Terms): SwarmkeepError {
  if (code !== undefined) {
    return refused(
      "code-used",
      `the one-time code of device ${serial.index} was used`,
      "Request a new one from the fleet's registrar.",
      { ...terms },
    );
  }
  return refused(
    "request-used",
    "this request was already used for a certificate that is not due for renewal",
    "Create a new request, for instance with another challenge password, or try again later.",
    { ...terms },
  );
}

function handshakeUsed(): SwarmkeepError {
  return refused(
    "handshake-used",
    "the handshake of this connection was already used to certify another key",
    "Send the request on a new connection. If the device has sent no other request, revoke it and report this validator.",
  );
}
