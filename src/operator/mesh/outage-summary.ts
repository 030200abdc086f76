/** States the outage that a mesh's parameters survive, and its price. */
import {
  type MeshTimes,
  clientLagSeconds,
  freshnessSeconds,
  outageBudgetSeconds,
} from "../../base/statements/mesh-times.js";
import { durationText } from "../../base/statements/time.js";
import { lifetimeForBudget } from "../../ca/core/outage-budget.js";

/** More than the lifetime of lists in any preset. */
const LONG_SECONDS = 7_200;

export function describeOutage(times: MeshTimes): string[] {
  const [budget, freshness] = [outageBudgetSeconds(times), freshnessSeconds(times)];
  const lifetime = freshness + budget;
  const lag = clientLagSeconds({ issued: 0, expires: times.headLifetimeSeconds });
  const outage =
    budget === 0
      ? [
          `outage       without validators or chain, devices can refuse each other after ${durationText(lifetime - times.headSeconds)} or less`,
          "             `swarmkeep mesh init --survive-outage 24h` founds a mesh that lasts a day",
        ]
      : [
          `outage       without validators and chain, devices authenticate each other for ${durationText(budget)}, except in the day after a re-key`,
          ...(lag > 0
            ? [
                `             devices of the profile client do so for ${durationText(3_600 * Math.floor((budget - lag) / 3_600))}, and learn of a revoked server hours late`,
              ]
            : []),
          `             certificates of \`fleet add\` last ${durationText(lifetimeForBudget(times))} by default`,
        ];
  return [
    ...outage,
    ...(budget === 0 && freshness > LONG_SECONDS
      ? [`warning      daemons act on an old ledger for up to ${roundedUp(freshness)}, which --survive-outage avoids`]
      : []),
    "revocation   reaches connected verifiers within seconds of its block becoming final",
    `             a verifier that is cut off, or fetches no lists, accepts a revoked device for up to ${roundedUp(lifetime)}`,
  ];
}

/** Few readers would recognise 1470m as a day. */
function roundedUp(seconds: number): string {
  return durationText(seconds > LONG_SECONDS ? 3_600 * Math.ceil(seconds / 3_600) : seconds);
}
