/** Reads the deadlines of a mesh for commands. */
import type { Deadline } from "../../base/statements/deadlines.js";
import type { StateLedger } from "../../committee/client/mesh-state.js";
import { crossCertificateOf } from "../../ca/client/roots/ledger-certificates.js";
import { ledgerDeadlines } from "../../ca/core/ledger-deadlines.js";
import { readCertifiedState } from "./root-state.js";
import { runningOverlap } from "../../ca/client/roots/ledger-overlap.js";
import { type FleetLifetime, lifetimesOf } from "../../ca/core/time-left.js";
import type { PartState, Projection } from "../../ledger/projection.js";

/** An optional part that corrects deadlines from its own state. */
export interface DeadlinePart {
  readonly State: new () => PartState;
  amend(deadline: Deadline, projection: Projection): Deadline;
}

export interface Endings {
  readonly deadlines: Deadline[];
  readonly fleets: readonly FleetLifetime[];
}

/**
 * Returns the expiry deadlines of the root certificate and its overlap, of grants and of shards, and the lifetimes
 * of the fleets' certificates.
 * @throws LedgerError as `readMeshState`
 */
export async function readEndings(ledger: StateLedger, part?: DeadlinePart): Promise<Endings> {
  const { projection, records } = await readCertifiedState(ledger, ["shards"], part && [part.State]);
  const deadlines = ledgerDeadlines(
    projection,
    records,
    crossCertificateOf(projection),
    runningOverlap(projection, projection.time),
  ).map((one) => part?.amend(one, projection) ?? one);
  return { deadlines, fleets: lifetimesOf(projection.fleets) };
}

/** Returns the deadlines alone. @throws as `readEndings` */
export async function readDeadlines(ledger: StateLedger, part?: DeadlinePart): Promise<Deadline[]> {
  return (await readEndings(ledger, part)).deadlines;
}
