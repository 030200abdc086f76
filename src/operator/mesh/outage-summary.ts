/** States the outage that a mesh's parameters survive, and its price. */
import {
  type MeshTimes,
  clientLagSeconds,
  freshnessSeconds,
  isLocalList,
  outageBudgetSeconds,
  survivedSeconds,
} from "../../base/statements/mesh-times.js";
import { durationText } from "../../base/statements/time.js";
import { lifetimeForBudget } from "../../ca/core/outage-budget.js";

/** More than the lifetime of lists in any preset. */
const LONG_SECONDS = 7_200;

/** @param former the parameters before a move */
export function describeOutage(times: MeshTimes, former?: MeshTimes): string[] {
  const [budget, freshness] = [outageBudgetSeconds(times), freshnessSeconds(times)];
  const lifetime = acceptedSeconds(times);
  const list = { issued: 0, expires: times.headLifetimeSeconds };
  const outage =
    budget === 0
      ? [
          `outage       without validators or chain, devices can refuse each other after ${durationText(lifetime - times.headSeconds)} or less`,
          "             headLifetimeSeconds has no outage budget; see docs/protocol/times.md",
        ]
      : [
          `outage       without validators and chain, devices authenticate each other for ${survivedText(times)}, except in the day after a re-key`,
          `             certificates of new fleets last ${durationText(lifetimeForBudget(times))} by default`,
        ];
  const before = former === undefined ? lifetime : acceptedSeconds(former);
  return [
    ...outage,
    ...(budget === 0 && freshness > LONG_SECONDS
      ? [`warning      daemons act on an old ledger for up to ${roundedUp(freshness)}, which --survive-outage avoids`]
      : []),
    "revocation   reaches connected verifiers within seconds of its block becoming final",
    ...(clientLagSeconds(list) > 0 && !isLocalList(list)
      ? ["             devices of the profile client learn of a revoked server hours late"]
      : []),
    `             a verifier that is cut off, or fetches no lists, accepts a revoked device for up to ${roundedUp(lifetime)}`,
    ...(lifetime > before
      ? [`warning      a revoked device can then pass for ${roundedUp(lifetime - before)} longer than now`]
      : []),
  ];
}

/** Returns the outage that every device survives, in whole minutes. */
export function survivedText(times: MeshTimes): string {
  const seconds = survivedSeconds(times);
  return durationText(seconds < 60 ? seconds : seconds - (seconds % 60));
}

/** Returns the lifetime of lists without the mark of a budget. */
function acceptedSeconds(times: MeshTimes): number {
  return freshnessSeconds(times) + outageBudgetSeconds(times);
}

/** Few readers would recognise 1470m as a day. */
function roundedUp(seconds: number): string {
  return durationText(seconds > LONG_SECONDS ? 3_600 * Math.ceil(seconds / 3_600) : seconds);
}
