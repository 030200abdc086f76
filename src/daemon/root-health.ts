/** The P-256 issuer and the roots' CRLs in `/health` and `/metrics`. */
import type { Metrics } from "../base/runtime/metrics.js";
import type { RootDeadline } from "../ca/core/roots/document-deadlines.js";
import type { IssuerStatus } from "../issuer/node/signing.js";

export interface RootHealthSources {
  deadlines(): readonly RootDeadline[];
  status(): IssuerStatus;
}

export interface RootHealth {
  /**
   * Returns the issuer's fields in `/health`; none if the mesh has neither an issuer chain nor a root CRL. They never
   * make the health check fail.
   */
  fields(): Readonly<Record<string, unknown>>;
  /** Sets the metrics. */
  measure(): void;
}

export function rootHealth(metrics: Metrics, { deadlines, status }: RootHealthSources): RootHealth {
  const ends = metrics.gauge(
    "swarmkeep_root_deadline_timestamp_seconds",
    "End of the P-256 issuer's certificate, of its root, or of a root's CRL; 0 without a certified issuer",
    ["subject"],
  );
  const warns = metrics.gauge(
    "swarmkeep_root_warning_timestamp_seconds",
    "Time from which the operator is warned of that end",
    ["subject"],
  );
  const troubles = metrics.gauge(
    "swarmkeep_issuer_warnings_count",
    "Warnings about the P-256 issuer's keys in /health, such as after a failed handover",
  );
  return {
    fields() {
      const [all, keys] = [deadlines(), status()];
      const warnings = [...all.flatMap(({ warning }) => warning ?? []), ...keys.warnings];
      return all.length + warnings.length === 0 ? {} : { issuer: { ...keys, warnings, deadlines: all } };
    },
    measure() {
      // The deadline of an overlap disappears at its end.
      for (const gauge of [ends, warns]) gauge.reset();
      for (const deadline of deadlines()) {
        ends.set({ subject: deadline.subject }, deadline.ends);
        warns.set({ subject: deadline.subject }, deadline.warnsFrom);
      }
      troubles.set(status().warnings.length);
    },
  };
}
