/**
 * Ties a one-time code or a TLS handshake to the first request that uses it, until that proof expires
 * (docs/protocol/est.md, "Fresh proofs").
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { CertificateSlot } from "../../ca/node/issuing/certificate-slot.js";
import type { ApprovedEstRequest } from "../core/est-issuance.js";
import type { OpenCode } from "./code-store.js";
import type { CodeUses } from "./code-uses.js";
import type { UseStore } from "./use-store.js";

export type JudgedRequest = ApprovedEstRequest<OpenCode>;

export interface UseRecords {
  /** The codes and handshakes that this member has signed for. */
  readonly uses: UseStore;
  /** The codes that any member has signed for. */
  readonly codeUses: Pick<CodeUses, "has" | "isSpent" | "record">;
}

/** Returns the hash and the expiry of a request's code or handshake, if it has one. */
function oneTimeProof({ code, handshake }: JudgedRequest): JudgedRequest["handshake"] {
  return code ? { identity: code.codeHash, until: code.expiry } : handshake;
}

/**
 * Returns when this member first signed the request with its code or handshake; undefined if it has not.
 * @throws SwarmkeepError `code-used` or `handshake-used` if the proof is not available to this request
 */
export function firstUseOf({ uses, codeUses }: UseRecords, order: JudgedRequest, now: number): number | undefined {
  const proof = oneTimeProof(order);
  const use = proof && uses.find(proof.identity, now);
  if (use === undefined ? codeUses.isSpent(order) : !equalBytes(use.request, order.identity)) throw proofUsed(order);
  return use?.at;
}

/** Records the code or handshake of a request as used, durably. @throws as `firstUseOf` */
export async function recordUse(records: UseRecords, order: JudgedRequest, now: number): Promise<void> {
  const proof = oneTimeProof(order);
  if (proof === undefined) return;
  // There is no await between this check and the writes, so no other request can pass the check in between.
  firstUseOf(records, order, now);
  await Promise.all([
    records.uses.use(proof.identity, order.identity, proof.until, now),
    records.codeUses.record(order),
  ]);
}

/** Records that a client gets the certificate for its code from this server, which then refuses the code. */
export async function recordDelivery(uses: UseStore, { code, identity }: JudgedRequest, now: number): Promise<void> {
  if (code !== undefined) await uses.use(sha256(code.codeHash), identity, code.expiry, now);
}

export function isDelivered(uses: UseStore, { codeHash }: OpenCode, now: number): boolean {
  return uses.find(sha256(codeHash), now) !== undefined;
}

/** Returns the error for a used code or handshake. @param slot with which this member can sign the request again */
export function proofUsed({ code, serial }: JudgedRequest, slot?: CertificateSlot): SwarmkeepError {
  if (code !== undefined) {
    return refused(
      "code-used",
      `the one-time code of device ${serial.index} was used`,
      "Request a new one from the fleet's registrar.",
      { ...slot },
    );
  }
  return refused(
    "handshake-used",
    "the handshake of this connection was already used for another certificate",
    "Send the request on a new connection. If the device has sent no other request, revoke it and report this validator.",
  );
}
