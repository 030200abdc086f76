import type { LedgerEvent } from "./events.js";
import type { Horizon } from "./horizon.js";

/** State that a part computes from the events of its contracts (`Projection.register`). */
export interface PartState {
  /** Its name in snapshots. */
  readonly name: string;
  /** Called with each event of the mesh, after the projection has applied it. */
  apply(event: LedgerEvent): void;
  /** Called when the mesh moves to other contracts, before their genesis is applied. */
  leavePlace?(): void;
  /** Drops the past. The result must not depend on earlier calls, since members sign it. */
  prune?(horizon: Horizon): void;
  /** Returns the state, without copying it, in the types of `state-codec.ts`. */
  save(): unknown;
  /** Replaces the whole state. */
  restore(saved: never): void;
}
