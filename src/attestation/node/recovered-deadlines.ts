/**
 * Repairs the deadlines that a thief of the group keys may have left on the ledger (docs/protocol/attestation.md,
 * section 7). The repairs depend only on the table and the ledger, so members agree. They change no honest table.
 */
import { WORD_BITS } from "../../ca/core/drl.js";
import type { Projection, Takeover } from "../../ledger/projection.js";
import { DeadlineTable, type Heartbeat, LONG_AGO, issuedBy } from "../core/attestation-deadlines.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";

/**
 * Returns the takeover by the newest recovery up to `block`. If that is pruned, the oldest known takeover stands for it.
 */
export function recoveryUpTo({ takeovers, recoveries }: Projection, block: number): Takeover | undefined {
  return takeovers.findLast(({ office: { ceremony }, before, blockNumber }, position) => {
    if (blockNumber > block) return false;
    if (position === 0) return [...recoveries].some((one) => one <= ceremony);
    // A committee that returns to office keeps its lower number, and its return is no recovery.
    return recoveries.has(ceremony) && ceremony > (before?.ceremony ?? 0n);
  });
}

function fleetOf(projection: Projection, word: number, block: number): number | undefined {
  const batch = projection.batchOf(BigInt(word * WORD_BITS));
  return batch === undefined || batch.blockNumber > block ? undefined : Number(batch.fleetId);
}

/**
 * Removes what no later record could correct: repeated words, words of the wrong fleet or of no policy term, and times
 * of records after the recovery.
 * @param time of the recovery, in seconds since 1970
 */
export function cleaned(table: DeadlineTable, projection: Projection, block: number, time: number): DeadlineTable {
  const possible = table.words.filter((one) => one.term !== 0 && one.fleetId === fleetOf(projection, one.word, block));
  const distinct = new Map(possible.map((one) => [one.word, issuedBy(one, time)]));
  return new DeadlineTable([...distinct.values()].sort((a, b) => a.word - b.word));
}

/**
 * Adds the words that have holds at `block` and are not in the table, since `enforce` needs a word to release it. If the
 * fleet has a policy, its held devices stay overdue until they attest, because their holds may be true.
 */
export function withHeldWords(table: DeadlineTable, projection: Projection, block: number): DeadlineTable {
  const { bitmap } = projection;
  const known = new Set(table.words.map(({ word }) => word));
  const beats = bitmap.touchedWords().flatMap((word): Heartbeat[] => {
    const fleetId =
      known.has(word) || bitmap.unattested(word, block) === 0n ? undefined : fleetOf(projection, word, block);
    if (fleetId === undefined) return [];
    const term = Number(projection.stateOf(AttestationLogState).termAt(BigInt(fleetId), block));
    return Array.from({ length: WORD_BITS }, (_, bit) => word * WORD_BITS + bit)
      .filter((index) => bitmap.isUnattested(index, block))
      .map((index) => ({ index, fleetId, term, issued: LONG_AGO, deadline: term === 0 ? 0 : LONG_AGO }));
  });
  return table.after(beats);
}
