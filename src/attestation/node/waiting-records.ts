/**
 * Decides which of its signed attestation records a member proposes for the attestation log's next batch, and which
 * ones it discards (docs/protocol/attestation.md, section 4).
 */
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import type { Projection } from "../../ledger/projection.js";
import { inFairOrder } from "./fair-order.js";
import type { PendingRecords } from "./pending-records.js";
import { leafOf, summaryOf } from "./record-summary.js";
import type { Reports } from "./witnesses.js";

/** Seconds for which a record with too few known signers is kept, in case unreachable members have signed it too. */
const ABSENCE_SECONDS = 86_400;

/** Returns the records that more than f members have signed, in the order in which they get a place in a batch. */
export function recordsToPropose(projection: Projection, pending: PendingRecords, reports: Reports): Uint8Array[] {
  const own = pending.payloads().filter((payload) => reports.isSeconded(leafOf(payload)));
  const others = [...reports.confirmed].flatMap(([leaf, payload]) => (pending.has(leaf) ? [] : [payload]));
  const waiting = [...own, ...others]
    .filter((payload) => !pending.recent.has(leafOf(payload)))
    .map((payload) => ({ payload, ...summaryOf(payload) }));
  // A device's failures come first, so that its other records do not delay its hold.
  const isGood = (reason: number): number => Number(reason === ATTESTATION_REASON.accepted);
  waiting.sort((a, b) => isGood(a.reason) - isGood(b.reason) || a.issued - b.issued);
  return inFairOrder(projection, waiting, ({ index }) => index).map(({ payload }) => payload);
}

/**
 * Discards expired records. Also discards records with too few signers once their revocation head is too old for any
 * further member to sign them.
 * @param times seconds since 1970: now, and of the oldest revocation head on which a request may still be based
 * @param ask requests the records of the other members
 */
export async function discardHopeless(
  pending: PendingRecords,
  { now, oldestHead }: { readonly now: number; readonly oldestHead: number },
  ask: () => Promise<Reports>,
): Promise<void> {
  await pending.discard(pending.payloads().filter((payload) => summaryOf(payload).expires <= now));
  const closed = pending.payloads().filter((payload) => summaryOf(payload).issued < oldestHead);
  if (closed.length === 0) return;
  const reports = await ask();
  await pending.discard(
    closed.filter((payload) => {
      const isOverdue = summaryOf(payload).issued < oldestHead - ABSENCE_SECONDS;
      return reports.isRefuted(leafOf(payload), isOverdue);
    }),
  );
}
