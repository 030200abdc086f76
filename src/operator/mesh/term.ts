/** The facts against which validators' reports are judged. */

/** The committee in office at the newest block. */
export interface Term {
  readonly generation: number;
  readonly epoch: number;
  /** The members' accounts in seat order, with the zero address for an empty seat. */
  readonly committee: readonly string[];
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
  readonly finalityBlocks: number;
}
