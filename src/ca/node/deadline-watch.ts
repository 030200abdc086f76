/**
 * Reports the mesh's expiry deadlines in a validator's `/health` and `/metrics`. A deadline never makes the health
 * check fail.
 */
import type { Metrics } from "../../base/runtime/metrics.js";
import { type Deadline, stateOf } from "../../base/statements/deadlines.js";
import { mostUrgent } from "../core/ledger-deadlines.js";

/** Refresh interval. Recomputing for every block is too costly, since the list depends on all grants and fleets. */
const REFRESH_SECONDS = 10;

export function watchDeadlines(metrics: Metrics, read: () => readonly Deadline[], nowSeconds: () => number) {
  const labels = ["subject", "id"] as const;
  const ending = metrics.gauge(
    "swarmkeep_deadline_timestamp_seconds",
    "End of a root, issuer, CRL, grant or version of shards",
    labels,
  );
  const warning = metrics.gauge(
    "swarmkeep_deadline_warning_timestamp_seconds",
    "Time from which that end needs attention",
    labels,
  );
  let known: readonly Deadline[] = [];
  let readAt = -Infinity;
  return {
    /** Omit each deadline's name and renewal command, which registrars could make very long. */
    report: () =>
      known.map((one) => ({
        subject: one.subject,
        id: one.id,
        ends: one.ends,
        warnsFrom: one.warnsFrom,
        state: stateOf(one, nowSeconds()),
      })),
    measure(): void {
      if (Math.abs(nowSeconds() - readAt) < REFRESH_SECONDS) return;
      readAt = nowSeconds();
      known = mostUrgent(read(), readAt);
      for (const gauge of [ending, warning]) gauge.reset();
      for (const { subject, id = "", ends, warnsFrom } of known) {
        ending.set({ subject, id }, ends);
        warning.set({ subject, id }, warnsFrom);
      }
    },
  };
}
