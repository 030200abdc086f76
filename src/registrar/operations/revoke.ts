/** Revokes devices permanently. */
import { revocationReason } from "../../base/statements/revocation-reason.js";
import { partsToRevoke, revokeDevices, revokedAlready } from "../../fleet/revocation.js";
import { changeListing, inParts, transactionOf, without } from "../listing-changes.js";
import type { RegistrarSession } from "../session.js";
import type { ChangeResult, DevicesRequest, PartRunner } from "./changes.js";

export interface RevokeRequest extends DevicesRequest {
  /** A reason of RFC 5280, such as `keyCompromise`; by default `unspecified`. A revoked device keeps its first reason. */
  readonly reason?: string | undefined;
}

export type RevokeResult = ChangeResult & {
  /** The indexes of the devices that this call has revoked. */
  readonly revoked: readonly number[];
  /** Milliseconds until the committee had signed. */
  readonly signedAfter: number;
  /** Milliseconds from then until the transactions were in blocks. */
  readonly minedAfter: number;
};

/**
 * Revokes devices permanently. Verifiers refuse them from the next revocation head on.
 * @throws SwarmkeepError `bad-reason`, `no-such-device`, `ambiguous-device`, `too-few-parts`; errors of the ledger
 * @example
 * ```ts
 * const { revoked } = await revoke(session, { devices: ["SN-4"], reason: "keyCompromise" });
 * revoked.length; // => 1
 * await release(session, { devices: ["SN-4"] }); // throws "revoked"
 * ```
 */
export async function revoke(
  session: RegistrarSession,
  request: RevokeRequest,
  runPart?: PartRunner,
): Promise<RevokeResult> {
  const reason = revocationReason(request.reason ?? "unspecified");
  return changeListing(session, "revocation", request, async ({ ledger, validators }, indexes, author) => {
    const already = await revokedAlready(ledger, indexes);
    const revoked = without(indexes, already);
    if (revoked.length === 0) return { revoked, already, transactions: [], signedAfter: 0, minedAfter: 0 };
    const signers = await validators();
    const done = await session.sending({ ledger }, (sender) =>
      inParts(session, ledger, { kind: "revocation", author, parts: partsToRevoke(revoked), runPart }, (part) =>
        revokeDevices(ledger, signers, sender, session.registrar.wallet, { indexes: part, reason }),
      ),
    );
    return {
      revoked,
      already,
      transactions: done.map(({ receipt }) => transactionOf(receipt)),
      signedAfter: done.reduce((sum, { signedAfter }) => sum + signedAfter, 0),
      minedAfter: done.reduce((sum, { minedAfter }) => sum + minedAfter, 0),
    };
  });
}
