/** Violations that the product still has. Each has a run that must show it, so that a mend cannot leave an excuse behind. */
import type { Cause, RunOptions, Violation } from "./state.js";
import { holdEnrolledFleet } from "./whole-fleets.js";

export interface KnownFault {
  readonly title: string;
  readonly shownBy: RunOptions;
  readonly cause: Cause;
  /** Compares only the symptom, which another fault can have too. */
  resembles(violation: Violation, options: RunOptions): boolean;
}

export const KNOWN_FAULTS: readonly KnownFault[] = [
  {
    title: "a member's replays deny certificates to a client without a fresh proof",
    shownBy: { seed: 16, steps: 16, habits: { renewsBy: "gateway", sends: "the same request" } },
    cause: "replayed serials",
    resembles: ({ circumstance, text }) =>
      circumstance === "no fresh proof" && /(quota-exceeded|too-few-validators)$/.test(text),
  },
  {
    title: "a member's replays bind the signers of a request without a fresh proof to different slots",
    shownBy: { seed: 52, steps: 80 },
    cause: "replayed slots",
    resembles: ({ circumstance, text }) => circumstance === "no fresh proof" && text.endsWith("too-few-validators"),
  },
  {
    title: "a member's replays leave a client with fresh proofs only one certificate in a period",
    shownBy: { seed: 16, steps: 16 },
    cause: "replayed serials",
    resembles: ({ circumstance, text }) => circumstance === "served before" && text.endsWith("quota-exceeded"),
  },
  {
    title: "a stranger's replays for several former keys leave a device only half of its quota",
    shownBy: { seed: 24, steps: 20 },
    cause: "replayed serials",
    resembles: ({ circumstance, text }) => circumstance === "over half of the quota" && text.endsWith("quota-exceeded"),
  },
  {
    title: "a tenant's held certificates lengthen the CRL that all tenants fetch",
    shownBy: { seed: 1, steps: 0, ending: holdEnrolledFleet },
    cause: "held certificates",
    resembles: ({ text }) => /hold adds \d+ bytes/.test(text),
  },
  {
    title: "a fleet's return revives earlier records at contracts up to release 4",
    shownBy: { seed: 10, steps: 40, hasUndatedTransfers: true },
    cause: "returned fleet",
    resembles: ({ invariant }, { hasUndatedTransfers = false }) => hasUndatedTransfers && invariant === "truthful",
  },
];

/** Returns whether a violation has both the symptom and the cause of a known fault. */
export function explains(fault: KnownFault, violation: Violation, options: RunOptions): boolean {
  return violation.cause === fault.cause && fault.resembles(violation, options);
}
