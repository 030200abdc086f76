/** Reports re-enrolments in a validator's own log and metrics, which a thief of the registrar cannot silence. */
import type { Logger } from "../../../base/runtime/log.js";
import type { Metrics } from "../../../base/runtime/metrics.js";
import type { Reenrolments } from "./reenrolments.js";

export function reportReenrolments(reenrolments: Reenrolments, metrics: Metrics, log: Pick<Logger, "warn">): void {
  // A stored time outlasts a restart, and an alert on it needs no earlier sample, unlike one on a counter.
  const latest = metrics.gauge(
    "swarmkeep_reenrolment_timestamp_seconds",
    "When this validator last found that a certified device has enrolled with another key",
    ["fleet"],
  );
  for (const { fleet, time } of reenrolments.latest()) latest.set({ fleet }, time);
  reenrolments.onFound = (found, time) => {
    latest.set({ fleet: found.fleet }, time);
    log.warn(found, "a certified device has enrolled with another key");
  };
}
