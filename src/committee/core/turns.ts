/** Seconds between the turns of members for transactions that any of them may send. */
export const TURN_SECONDS = 3;

/**
 * Returns the place of a seat in the order in which the members of a committee post or collect object `number`: 0 for
 * the first one. The others only act if it is not done by then.
 */
export function placeInTurn(seat: number, number: number, seats: number): number {
  return (seat + number) % seats;
}
