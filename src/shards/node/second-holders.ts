/** Reports that two parties take joint keys as one device: to its registrar, and in this validator's log and metrics. */
import type { Logger } from "../../base/runtime/log.js";
import type { Metrics } from "../../base/runtime/metrics.js";
import type { RefusalLog } from "../../ca/node/published.js";
import type { OnSecondHolder } from "./joint-turns.js";

export function reportSecondHolders(
  refusals: Pick<RefusalLog, "addSecondHolder">,
  metrics: Pick<Metrics, "gauge">,
  log: Pick<Logger, "warn">,
): OnSecondHolder {
  // An alert on a time needs no earlier sample, unlike one on a counter.
  const latest = metrics.gauge(
    "swarmkeep_second_holder_timestamp_seconds",
    "When this validator last found that two parties take joint keys as one device",
    ["fleet"],
  );
  return ({ fleetId: fleet, device, version, period, turn }, sign, now) => {
    refusals.addSecondHolder(device, now);
    latest.set({ fleet }, now);
    log.warn({ fleet, device, version, period, turn, sign }, "a device's key has a second holder");
  };
}
