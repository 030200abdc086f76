/** Metrics of the P-256 issuer's key. */
import type { Counter, Gauge, Metrics } from "../../../base/runtime/metrics.js";

export interface KeyMetrics {
  readonly keys: Gauge<"state">;
  readonly oldShares: Gauge;
  readonly proposals: Counter<"result">;
  readonly signatures: Counter<"result">;
  readonly faults: Counter<"kind">;
}

export function keyMetrics(metrics: Metrics): KeyMetrics {
  return {
    keys: metrics.gauge("swarmkeep_issuer_keys_count", "Keys of the P-256 issuer, by their state in this validator", [
      "state",
    ]),
    oldShares: metrics.gauge(
      "swarmkeep_issuer_old_shares_count",
      "Shares of the P-256 issuer's keys that are kept from past terms",
    ),
    proposals: metrics.counter(
      "swarmkeep_issuer_proposals_total",
      "Key generations and handovers that this member led",
      ["result"],
    ),
    signatures: metrics.counter("swarmkeep_issuer_signatures_total", "P-256 signatures that this member led", [
      "result",
    ]),
    faults: metrics.counter("swarmkeep_issuer_faults_total", "Members left out of these: silent, or proven to cheat", [
      "kind",
    ]),
  };
}
