/**
 * Defines routine: the events and transactions that a healthy mesh repeats by itself. Lists hide them by default, so
 * that decisions and faults stay in view. Rows store the result, so a change here needs a new `INDEX_FORMAT`.
 */
import { listOf } from "./records.js";
import type { IndexedEvent } from "./view.js";
import { isNobody } from "./wording.js";

const ROUTINE: ReadonlySet<string> = new Set(
  Object.values({
    postings: ["HeadPosted", "CheckpointPosted"],
    draw: ["WeightChanged", "WeighingPaused", "CandidateConfirmed", "Frozen", "BeaconPosted"],
    ceremony: ["CeremonyStarted", "Invited", "Accepted", "Seated", "Dealt", "Dealings", "Acknowledged", "Closed"],
    handover: ["Activated", "ProbationBegan", "WitnessRecorded"],
    measurement: ["RoundOpened", "ReportCommitted", "ReportRevealed", "Credited", "Earned"],
    attestation: ["RecordsAppended"],
  }).flat(),
);

type Event = Pick<IndexedEvent, "name" | "args">;

export function isRoutineEvent({ name, args }: Event): boolean {
  if (name === "RoundSettled") return args["isMeasured"] === true;
  if (name === "OfficeTaken") return !listOf(args, "committee").some(isNobody);
  return ROUTINE.has(name);
}

/** A transaction is routine unless it failed, deployed a contract, or emitted an event that is not routine. */
export function isRoutineTransaction(transaction: {
  readonly ok: boolean;
  readonly creates: boolean;
  readonly events: readonly Event[];
}): boolean {
  return transaction.ok && !transaction.creates && transaction.events.every(isRoutineEvent);
}
