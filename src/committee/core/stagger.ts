/** Seconds between two members' attempts at a transaction that any of them may send. */
export const STAGGER_SECONDS = 3;

/**
 * Returns a seat's position in the order in which members try to post or collect object `number`; 0 goes first. A later
 * member acts only if the work is still undone after its delay.
 */
export function staggerPosition(seat: number, number: number, seats: number): number {
  return (seat + number) % seats;
}
