/** The state of a validator as metrics. They are read at each scrape, so they stay true while no block arrives. */
import type { Metrics } from "../base/runtime/metrics.js";
import type { SigningStatus } from "../committee/node/signing-status.js";

export interface StateSources {
  readonly status: Pick<SigningStatus, "condition" | "projection">;
  readonly head: () => HeadTimes | undefined;
  /** Returns the fields of `/health`. */
  readonly health: () => Readonly<Record<string, unknown>>;
}

interface HeadTimes {
  readonly issued: number;
  readonly expires: number;
}

/**
 * Returns the time at which to warn that a head has not been replaced: halfway between the next scheduled head and this
 * head's expiry. The first half of that interval allows for the chain's finality delay.
 */
export function headWarningTime({ issued, expires }: HeadTimes, headSeconds: number): number {
  return Math.floor((issued + headSeconds + expires) / 2);
}

export function reportState(metrics: Metrics, { status, head, health }: StateSources): void {
  const member = metrics.gauge("swarmkeep_member_state_info", "1 for the state and cause in /health", [
    "state",
    "cause",
  ]);
  const warnings = metrics.gauge("swarmkeep_health_warning_info", "1 while this field of /health has a warning", [
    "field",
  ]);
  const endpoints = metrics.gauge("swarmkeep_ledger_endpoints_count", "Ledger endpoints, by their state", ["state"]);
  const expiry = metrics.gauge(
    "swarmkeep_head_expiry_timestamp_seconds",
    "End of the newest revocation head; 0 before the first",
  );
  const overdue = metrics.gauge(
    "swarmkeep_head_warning_timestamp_seconds",
    "Time from which the next revocation head is overdue; 0 before the first",
  );
  metrics.beforeScrape(() => {
    const [{ state, cause }, newest, fields] = [status.condition(), head(), health()];
    member.reset();
    member.set({ state, cause: cause ?? "" }, 1);
    for (const [field, value] of Object.entries(fields))
      if (field.endsWith("Warning")) warnings.set({ field }, value === null ? 0 : 1);
    endpoints.reset();
    for (const one of (fields["endpoints"] ?? []) as readonly { state: string }[]) endpoints.inc({ state: one.state });
    const headSeconds = Number(status.projection.genesis?.parameters.headSeconds ?? 0n);
    expiry.set(newest?.expires ?? 0);
    overdue.set(newest === undefined ? 0 : headWarningTime(newest, headSeconds));
  });
}
