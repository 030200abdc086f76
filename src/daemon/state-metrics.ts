/** The state of a validator as metrics. They are read at each scrape, so they stay true while no block arrives. */
import type { Metrics } from "../base/runtime/metrics.js";
import { marginOf } from "../committee/core/margin.js";
import type { SigningStatus } from "../committee/node/signing-status.js";
import { outageBudgetSeconds } from "../base/statements/mesh-times.js";
import { visibleText } from "../base/statements/text.js";

export interface StateSources {
  readonly status: Pick<SigningStatus, "condition" | "projection" | "nodes" | "spareMembers" | "missingMembers">;
  readonly head: () => HeadTimes | undefined;
  /** Returns the fields of `/health`. */
  readonly health: () => Readonly<Record<string, unknown>>;
}

interface HeadTimes {
  readonly issued: number;
  readonly expires: number;
}

/**
 * Returns the time at which to warn that a head has not been replaced: halfway between the next scheduled head and the
 * freshness limit. The first half of that interval allows for the chain's finality delay.
 */
export function headWarningTime({ issued, expires }: HeadTimes, headSeconds: number, budgetSeconds = 0): number {
  return Math.floor((issued + headSeconds + expires - budgetSeconds) / 2);
}

/** Returns the mesh's margin as this validator sees it; undefined without a share, since it then polls no members. */
export function mayFail(status: Pick<SigningStatus, "nodes" | "spareMembers">): number | undefined {
  const members = status.spareMembers();
  return members === undefined ? undefined : marginOf(members, status.nodes);
}

function reportMargin(metrics: Metrics, status: StateSources["status"]): void {
  const margin = metrics.gauge(
    "swarmkeep_margin_count",
    "Validators or ledger nodes that may still fail, whichever is less; absent without a seat",
  );
  const votes = metrics.gauge("swarmkeep_ledger_nodes_count", "A consortium's nodes: total, needed and voting", [
    "kind",
  ]);
  const missing = metrics.gauge("swarmkeep_ledger_node_missing_info", "1 while this operator's node does not vote", [
    "node",
  ]);
  const absent = metrics.gauge("swarmkeep_member_missing_info", "1 while this other member is not able to sign", [
    "operator",
    "address",
  ]);
  metrics.beforeScrape(() => {
    absent.reset();
    for (const { operatorName = "", endpoint } of status.missingMembers)
      absent.set({ operator: visibleText(operatorName), address: visibleText(endpoint) }, 1);
    const { nodes } = status;
    const least = mayFail(status);
    if (least === undefined) margin.remove();
    else margin.set(least);
    votes.reset();
    missing.reset();
    if (nodes === undefined) return;
    for (const kind of ["total", "needed", "voting"] as const) votes.set({ kind }, nodes[kind]);
    for (const node of nodes.missing) missing.set({ node }, 1);
  });
}

export function reportState(metrics: Metrics, { status, head, health }: StateSources): void {
  reportMargin(metrics, status);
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
    const times = status.projection.genesis?.parameters;
    const [headSeconds, budget] = times ? [Number(times.headSeconds), outageBudgetSeconds(times)] : [0, 0];
    expiry.set(newest?.expires ?? 0);
    overdue.set(newest === undefined ? 0 : headWarningTime(newest, headSeconds, budget));
  });
}
