/** Checks each member against its own revision of the appraisal rules. A check for revision 1 names no revision. */
import { REVISION } from "../../evidence/compat/revision.js";

/** Returns whether the revision that a check names includes the one that a verdict needs. */
export const isWithinRevision = (needed: number, named = 1): boolean => needed <= named;

/**
 * Returns the members to check, each with its questions.
 * @param known the revision that each seat has reported
 */
export function questionsBySeat<Question extends { readonly verdict: Uint8Array }>(
  seats: readonly number[],
  known: ReadonlyMap<number, number>,
  questionsBy: (revision: number | undefined) => Question[],
): [number, Question[]][] {
  const isFirst = (seat: number): boolean => (known.get(seat) ?? 1) < REVISION;
  const current = questionsBy(REVISION);
  const first = seats.some(isFirst) ? questionsBy(undefined) : [];
  // Skip members with revision 1 if that revision rejects both copies: their answers would prove nothing.
  const isJudged = first.some(({ verdict }) => verdict.some((byte) => byte !== 0));
  const asked = seats.filter((seat) => isJudged || !isFirst(seat));
  return asked.map((seat) => [seat, isFirst(seat) ? first : current]);
}
