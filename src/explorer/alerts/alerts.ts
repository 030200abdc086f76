/** Pure functions for an alert's life cycle, from first observing a problem to sending the last notification. */
import type { ConfiguredRule } from "./file.js";
import type { Condition, RuleName } from "./rules.js";

export type State = "firing" | "resolved";

export interface Alert extends Condition {
  readonly rule: RuleName;
  /** Seconds since 1970. */
  readonly start: number;
  /** Undefined while the condition lasts. */
  readonly end?: number;
  /** The last state that was delivered, by destination. */
  readonly delivered: Readonly<Record<string, State>>;
}

/** Maximum number of alerts at one time. Further conditions become alerts only when there is room. */
const MAXIMUM_ALERTS = 500;

const keyOf = ({ rule, validator, subject = "" }: Pick<Alert, "rule" | "validator" | "subject">): string =>
  `${rule} ${validator ?? subject}`;

/** Returns an alert's identifier, which is stable across state changes and restarts. */
export function identityOf(alert: Alert): string {
  return `${keyOf(alert)} ${alert.start}`;
}

/** Conditions that have not yet lasted long enough to raise an alert, each with the time of its first observation. */
export type Waiting = ReadonlyMap<string, number>;

export interface Update {
  readonly alerts: readonly Alert[];
  readonly waiting: Waiting;
}

/** Updates the alerts. @param found conditions by rule. If a configured rule has no entry, its alerts stay unchanged */
export function updated(
  { alerts, waiting }: Update,
  found: ReadonlyMap<RuleName, readonly Condition[]>,
  rules: ReadonlyMap<RuleName, ConfiguredRule>,
  now: number,
): Update {
  const conditions = new Map(
    [...found].flatMap(([rule, list]) => list.map((one) => [keyOf({ rule, ...one }), { rule, ...one }] as const)),
  );
  const kept = alerts.map((alert): Alert => {
    const isJudged = found.has(alert.rule) || !rules.has(alert.rule);
    return alert.end !== undefined || !isJudged || conditions.has(keyOf(alert)) ? alert : { ...alert, end: now };
  });
  const active = new Set(kept.filter(({ end }) => end === undefined).map(keyOf));
  const fresh = [...conditions].filter(([key]) => !active.has(key));
  const next = new Map<string, number>();
  for (const [key, condition] of fresh) {
    const since = waiting.get(key) ?? now;
    const isDue = now - since >= (rules.get(condition.rule)?.patience ?? 0);
    if (isDue && kept.length < MAXIMUM_ALERTS) kept.push({ ...condition, start: since, delivered: {} });
    else next.set(key, since);
  }
  // Keep pending conditions whose rule could not be evaluated.
  for (const [key, since] of waiting) {
    const rule = key.slice(0, key.indexOf(" ")) as RuleName;
    if (!found.has(rule) && rules.has(rule)) next.set(key, since);
  }
  return { alerts: kept, waiting: next };
}

/** The state to deliver to a destination next; undefined if it has the current one. */
export function undelivered({ end, delivered }: Alert, destination: string): State | undefined {
  const known = delivered[destination];
  // Always deliver "firing" first, even if the alert has already ended. "resolved" follows in the next message.
  if (known === undefined) return "firing";
  return known === "firing" && end !== undefined ? "resolved" : undefined;
}

/** The alert after a delivery. */
export function withDelivery(alert: Alert, destination: string, state: State): Alert {
  return { ...alert, delivered: { ...alert.delivered, [destination]: state } };
}

/** Omits alerts whose end was delivered to all destinations. */
export function unfinished(alerts: readonly Alert[], destinations: readonly string[]): readonly Alert[] {
  return alerts.filter(
    ({ end, delivered: known }) => end === undefined || destinations.some((name) => known[name] !== "resolved"),
  );
}
