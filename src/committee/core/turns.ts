/** Seconds between the turns of members for transactions that any of them may send. */
export const TURN_SECONDS = 3;

/**
 * Returns a seat's position in the order in which members try to post or collect object `number`; 0 goes first. A later
 * member acts only if the work is still undone when its turn comes.
 */
export function placeInTurn(seat: number, number: number, seats: number): number {
  return (seat + number) % seats;
}
