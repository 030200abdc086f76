/** Which entries of the log move the deadlines of devices, and how far (docs/protocol/attestation.md, section 7). */
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import type { Batch, Projection } from "../../ledger/projection.js";
import { type Heartbeat, LONG_AGO } from "../core/attestation-deadlines.js";
import { isNotice, summaryOf } from "./record-summary.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";
import { graceOf } from "../ledger/policy-schedule.js";

/** Returns the range of a batch's devices that share a word with one of them. Batches begin at the start of a word. */
export function wordAround({ base, count }: Batch, index: number): { readonly first: number; readonly count: number } {
  const first = index - (index % WORD_BITS);
  return { first, count: Math.min(WORD_BITS, Number(base + count) - first) };
}

/**
 * Converts entries of the log to heartbeats, the updates of deadlines. A record counts only if it was issued under the
 * fleet's policy, because a device can request an appraisal under any policy. A notice of absence gives its whole word
 * heartbeats that every record overrides.
 * @param block whose fleets and policies apply
 */
export function heartbeatsOf(projection: Projection, payloads: readonly Uint8Array[], block: number): Heartbeat[] {
  const log = projection.stateOf(AttestationLogState);
  return payloads.flatMap((payload): Heartbeat[] => {
    const { index, policy, reason, issued, expires } = summaryOf(payload);
    const batch = projection.batchOf(BigInt(index));
    if (batch === undefined || batch.blockNumber > block) return [];
    const isAbsent = isNotice(payload);
    const term = isAbsent ? log.termAt(batch.fleetId, block) : log.termFor(batch.fleetId, policy, issued, block);
    if (term === 0n) return [];
    const duty = { fleetId: Number(batch.fleetId), term: Number(term) };
    if (isAbsent) {
      const { first, count: length } = wordAround(batch, index);
      return Array.from({ length }, (_, bit) => ({
        ...duty,
        index: first + bit,
        issued: LONG_AGO,
        deadline: LONG_AGO,
      }));
    }
    const deadline = reason === ATTESTATION_REASON.accepted ? expires + graceOf(projection) : issued;
    return [{ ...duty, index, issued, deadline }];
  });
}
