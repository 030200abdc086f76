/**
 * Ensures that an EST request, its one-time code and its TLS handshake give only one certificate, however often the
 * request is repeated (docs/protocol/est.md, section 2). A member that has sent a signature share is bound to that
 * certificate's slot (serial and start time), and names the slot when it refuses another one.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { type ApprovedEstRequest, repeatableFrom } from "../core/est-issuance.js";
import type { OpenCode } from "./code-store.js";
import type { CodeUses } from "./code-uses.js";
import type { UseStore } from "./use-store.js";
import { type CertificateSlot, RETRY_RULE, slotKey } from "../../ca/node/issuing/certificate-slot.js";

export type JudgedRequest = ApprovedEstRequest<OpenCode>;

export interface UseRecords {
  /** The requests and proofs that this member has signed for. */
  readonly uses: UseStore;
  /** The codes that any member has signed for. */
  readonly codeUses: Pick<CodeUses, "isSpent" | "record">;
}

/**
 * Seconds after first signing a request in which a member signs it again with another slot, if the coordinator asks for
 * that with `RETRY_RULE.anySlot`.
 */
export const RETRY_SECONDS = 30;

export function slotOf({ serial: { period, k }, fields: { notBefore } }: JudgedRequest): CertificateSlot {
  return { period, k, notBefore };
}

/**
 * Checks that an EST server may take up a request: it is new, or can be repeated.
 * @throws SwarmkeepError `code-used`, `handshake-used`, `request-used`
 */
export function assertOpen(records: UseRecords, order: JudgedRequest, now: number): void {
  assertRepeatable(records, order, now);
  if (order.code !== undefined && records.uses.find(deliveryOf(order.code), now) !== undefined)
    throw alreadyUsed(order);
}

function assertRepeatable({ uses, codeUses }: UseRecords, order: JudgedRequest, now: number): void {
  const { code, handshake, identity } = order;
  // Records written by older versions lack the slot: period, counter and start time.
  const hasSlot = uses.find(identity, now)?.terms !== undefined;
  const isSpent = (what: Uint8Array): boolean =>
    uses.isUsed(what, identity, now) || (!hasSlot && now > (uses.find(what, now)?.at ?? now) + RETRY_SECONDS);
  if (code !== undefined && isSpent(code.codeHash)) throw alreadyUsed(order);
  // A spent code is acceptable if this member is bound to a slot for the request, since it can then only sign the same
  // certificate again.
  if (!hasSlot && codeUses.isSpent(order)) throw alreadyUsed(order);
  if (handshake !== undefined && isSpent(handshake.identity)) throw handshakeUsed();
  if (isSpent(identity)) throw alreadyUsed(order);
}

/**
 * Checks that this member may sign the request with its slot. @param rule one of `RETRY_RULE` @throws as `assertOpen`
 */
export function assertUnused(records: UseRecords, order: JudgedRequest, rule: number, now: number): void {
  assertRepeatable(records, order, now);
  const use = records.uses.find(order.identity, now);
  if (use?.terms === undefined || slotKey(use.terms) === slotKey(slotOf(order))) return;
  if (rule !== RETRY_RULE.anySlot || now > use.at + RETRY_SECONDS) throw alreadyUsed(order, use.terms);
}

/** Records a request and its proof as used, durably. @throws as `assertUnused` */
export async function recordUse(records: UseRecords, order: JudgedRequest, rule: number, now: number): Promise<void> {
  const { code, handshake, fields, identity } = order;
  const { uses, codeUses } = records;
  // There is no await between this check and the writes, so no other request can pass the check in between.
  assertUnused(records, order, rule, now);
  await Promise.all([
    code && uses.use(code.codeHash, identity, code.expiry, now),
    codeUses.record(order),
    handshake && uses.use(handshake.identity, identity, handshake.until, now),
    uses.use(identity, identity, repeatableFrom(fields), now, slotOf(order)),
  ]);
}

/** Records that a client gets the certificate for its code from this server, which then refuses the code. */
export async function recordDelivery(uses: UseStore, { code, identity }: JudgedRequest, now: number): Promise<void> {
  if (code !== undefined) await uses.use(deliveryOf(code), identity, code.expiry, now);
}

function deliveryOf({ codeHash }: OpenCode): Uint8Array {
  return sha256(codeHash);
}

function alreadyUsed({ code, serial }: JudgedRequest, slot?: CertificateSlot): SwarmkeepError {
  if (code !== undefined) {
    return refused(
      "code-used",
      `the one-time code of device ${serial.index} was used`,
      "Request a new one from the fleet's registrar.",
      { ...slot },
    );
  }
  return refused(
    "request-used",
    "this request was already used for a certificate that is not due for renewal",
    "Create a new request, for instance with another challenge password, or try again later.",
    { ...slot },
  );
}

function handshakeUsed(): SwarmkeepError {
  return refused(
    "handshake-used",
    "the handshake of this connection was already used to certify another key",
    "Send the request on a new connection. If the device has sent no other request, revoke it and report this validator.",
  );
}
