/**
 * Which attestation records move the deadline of their device, and how far (docs/protocol/attestation.md, section
 * 7).
 */
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import type { Projection } from "../../ledger/projection.js";
import type { Heartbeat } from "../core/attestation-deadlines.js";
import { summaryOf } from "./record-summary.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";

/** Batch intervals between a record's expiry and the device's deadline, to let the next record reach the ledger. */
const GRACE_INTERVALS = 2;

/**
 * Converts an attestation record to a heartbeat, an update of its device's deadline. Returns undefined unless the
 * record was issued under the fleet's policy, because a device can request an appraisal under any policy.
 * @param block whose fleets and policies apply
 */
export function heartbeatOf(projection: Projection, payload: Uint8Array, block: number): Heartbeat | undefined {
  const { index, policy, reason, issued, expires } = summaryOf(payload);
  const batch = projection.batchOf(BigInt(index));
  if (batch === undefined || batch.blockNumber > block) return undefined;
  const term = Number(projection.stateOf(AttestationLogState).termFor(batch.fleetId, policy, issued, block));
  if (term === 0) return undefined;
  const grace = GRACE_INTERVALS * Number(projection.genesis?.parameters.headSeconds ?? 0n);
  const deadline = reason === ATTESTATION_REASON.accepted ? expires + grace : issued;
  return { index, fleetId: Number(batch.fleetId), term, issued, deadline };
}

export function heartbeatsOf(projection: Projection, payloads: readonly Uint8Array[], block: number): Heartbeat[] {
  return payloads.flatMap((payload) => heartbeatOf(projection, payload, block) ?? []);
}
