/**
 * Finds the devices that have missed their first deadline, for notices of absence (docs/protocol/attestation.md,
 * section 7). The table gets such a deadline only once it has passed, because the contract takes every device with a
 * future deadline for attested. Each member judges a notice by the ledger and its own table, never by reports.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import type { Batch, Fleet, Projection } from "../../ledger/projection.js";
import { absenceNotice } from "../core/absence-notice.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { ENFORCED_AT_ONCE } from "../ledger/attestation-holds.js";
import type { RunningTerm } from "../ledger/attestation-log-state.js";
import { firstDeadline, positionIn, trustedTerm } from "../ledger/policy-schedule.js";
import { inFairOrder } from "./fair-order.js";
import { wordAround } from "./heartbeats.js";
import { isNotice, summaryOf } from "./record-summary.js";
import { recoveryUpTo } from "./recovered-deadlines.js";

/** Limit for one batch of records. More notices would enlarge the table faster than members enforce it. */
const MAXIMUM_NOTICES = ENFORCED_AT_ONCE;

/** Returns the term of a fleet's policy, if devices may have valid certificates from before it. */
function bindingTerm(projection: Projection, fleetId: bigint): RunningTerm | undefined {
  const term = trustedTerm(projection, fleetId);
  const recovery = term && recoveryUpTo(projection, Infinity);
  if (term === undefined || recovery === undefined || !projection.recoveries.has(recovery.office.ceremony)) return term;
  // A recovery ends all certificates, and may have dropped the deadlines of devices that did attest.
  return recovery.blockNumber > term.began.block ? undefined : term;
}

/** A device that is registered under a policy needs a record for its first certificate, and gets its deadline then. */
const precedes = ({ blockNumber }: Batch, { began }: RunningTerm): boolean => blockNumber <= began.block;

/** Returns one overdue device for each of a fleet's first words that have any. */
function overdueIn(projection: Projection, table: DeadlineTable, { fleetId, batches }: Fleet, now: number): number[] {
  const term = bindingTerm(projection, fleetId);
  if (term === undefined) return [];
  const duty = { fleetId: Number(fleetId), term: Number(term.current.term) };
  const found: number[] = [];
  let devices = 0;
  for (const batch of batches.filter((one) => precedes(one, term))) {
    for (let first = Number(batch.base); first < batch.base + batch.count; first += WORD_BITS) {
      const { count } = wordAround(batch, first);
      devices += count;
      if (found.length === MAXIMUM_NOTICES || now < firstDeadline(projection, term, devices - 1)) return found;
      const index = table.firstWithoutDeadline(first, count, duty);
      if (index !== undefined) found.push(index);
    }
  }
  return found;
}

/** Returns the notices for the next batch. @param now the time of the newest final block */
export function dueNotices(projection: Projection, table: DeadlineTable, now: number): Uint8Array[] {
  const overdue = [...projection.fleets.values()].flatMap((fleet) => overdueIn(projection, table, fleet, now));
  return inFairOrder(projection, overdue, (index) => index)
    .slice(0, MAXIMUM_NOTICES)
    .map((index) => absenceNotice(index, now));
}

/**
 * Returns the notices among a proposal's payloads that this member confirms.
 * @param times of the newest final block, and of the oldest revocation head on which a record may be based
 */
export function trueNotices(
  projection: Projection,
  table: DeadlineTable,
  payloads: readonly Uint8Array[],
  { now, oldestHead }: { readonly now: number; readonly oldestHead: number },
): Uint8Array[] {
  function isTrue(payload: Uint8Array): boolean {
    const { index, issued } = summaryOf(payload);
    if (issued > now || issued < oldestHead || !equalBytes(payload, absenceNotice(index, issued))) return false;
    const batch = projection.batchOf(BigInt(index));
    const term = batch && bindingTerm(projection, batch.fleetId);
    if (batch === undefined || term === undefined || !precedes(batch, term)) return false;
    const { first, count } = wordAround(batch, index);
    const deadline = firstDeadline(projection, term, positionIn(projection, batch.fleetId, first + count - 1));
    const duty = { fleetId: Number(batch.fleetId), term: Number(term.current.term) };
    return deadline <= issued && table.firstWithoutDeadline(first, count, duty) === index;
  }
  return payloads.filter(isNotice).slice(0, MAXIMUM_NOTICES).filter(isTrue);
}
