import type { LedgerEvent } from "./events.js";
import type { Horizon } from "./horizon.js";

/** State that a feature, such as shards, derives from contract events. It is added with `Projection.register`. */
export interface PartState {
  /** The key under which snapshots store this state. */
  readonly name: string;
  /** Called with each event of the mesh, after the projection has applied it. */
  apply(event: LedgerEvent): void;
  /** Called when the mesh moves to other contracts, before their genesis is applied. */
  onMove?(): void;
  /**
   * Discards history before the horizon. The result must not depend on earlier calls, because all members sign the same
   * snapshot.
   */
  prune?(horizon: Horizon): void;
  /** Returns the state, without copying it, in the types of `state-codec.ts`. */
  save(): unknown;
  /** Replaces the whole state. */
  restore(saved: never): void;
  /** Describes any content that does not match its digest in the contracts. Returns undefined if everything matches. */
  difference?(): string | undefined;
}
