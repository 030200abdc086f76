/** Validators before 0.4.0 report no condition, so it is inferred from their status. */
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import type { Status } from "../../committee/core/api.js";
import { type Condition, SIGNS, conditionOf } from "../../committee/core/condition.js";
import type { Term } from "../mesh/term.js";

/** Scheduled heads that a validator may miss on a chain whose blocks are final at once. */
const MISSED_HEADS = 4;

/**
 * Returns whether a validator's view of the ledger is stale. Validators stop signing once their final block is older
 * than a head's lifetime (`ledger-watch.ts`). With one-block finality, a lag of a few heads is already a fault, because
 * slow finality cannot explain it.
 */
function isBehind({ time, blockTime }: Status, { headSeconds, headLifetimeSeconds, finalityBlocks }: Term): boolean {
  const stalledAfter = finalityBlocks === 1 ? MISSED_HEADS * headSeconds : Infinity;
  return time - blockTime > Math.min(headLifetimeSeconds, stalledAfter) + CLOCK_SKEW_SECONDS;
}

export function inferredCondition(status: Status, term: Term, hasSeat: boolean): Condition {
  if (isBehind(status, term)) {
    const age =
      status.blockTime === 0 ? "it has not read the ledger" : `its ledger is ${status.time - status.blockTime} s old`;
    return conditionOf("ledger", age);
  }
  if (status.seat !== 0) return SIGNS;
  return hasSeat && status.generation === term.generation && status.epoch === term.epoch
    ? conditionOf("share", "it has no share of the group keys")
    : conditionOf("no-seat", "it has no seat in the committee");
}
