/** What the readers of the members and of the ledger share while they collect one fleet. */
import type { FleetRecord } from "../../fleet/fleet-record.js";
import type { AuditedFleet, AuditSources } from "./sources.js";
import type { AuditStore } from "./store.js";

export interface Collection {
  readonly sources: AuditSources;
  readonly fleet: AuditedFleet;
  readonly record: Pick<FleetRecord, "history">;
  /** Entries that have ended before this time are no longer kept. */
  readonly cutoff: number;
  readonly signal: AbortSignal;
  withStore<T>(work: (store: AuditStore) => Promise<T> | T): Promise<T>;
}
