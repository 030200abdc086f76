/**
 * Merges the logs of a key's custodians into one list of events, and finds operations on which they contradict each
 * other.
 */
import { when } from "../../base/statements/time.js";
import type { AuditEntry } from "./audit.js";
import type { Finding } from "./audit-check.js";
import { type KeyPlan, seatsOf, signersOf } from "./plan.js";

/** Something that was done or refused, as one or more custodians have recorded it. */
export interface AuditedEvent extends Omit<AuditEntry, "seats" | "omitted"> {
  /** Indexes in the plan of the custodians that logged the event. */
  readonly custodians: readonly number[];
  /** Numbers of the shares for which the event was logged. */
  readonly seats: readonly number[];
}

/**
 * `missing`: a custodian has no entry for an operation in which it took part according to the log of another one.
 * `incomplete`: too few custodians have one.
 */
export type MergeProblem = "missing" | "incomplete";

export interface MergedLogs {
  /** The oldest first. */
  readonly events: readonly AuditedEvent[];
  readonly findings: readonly (Finding<MergeProblem> & { readonly custodian?: number })[];
}

/**
 * Matching entries this close in time count as one event: an operation can take 30 s, and custodians' clocks may
 * differ.
 */
const SAME_SECONDS = 120;

interface Group {
  readonly first: AuditEntry;
  readonly by: Map<string, { readonly custodian: number; readonly seat: number | undefined }>;
  /** Shares that took part according to any of the logs. */
  readonly named: Set<number>;
}

/** @param logs entries of each custodian in the order of the plan; undefined for a custodian that shows none */
export function mergeLogs(plan: KeyPlan, logs: readonly (readonly AuditEntry[] | undefined)[]): MergedLogs {
  const all = logs
    .flatMap((entries = [], custodian) => entries.map((entry) => ({ entry, custodian })))
    .sort((a, b) => a.entry.time - b.entry.time);
  const groups: Group[] = [];
  const groupsOf = logs.map(() => new Set<Group>());
  /** Recent groups that further entries may join, keyed by entry content. */
  const open = new Map<string, Group[]>();
  for (const { entry, custodian } of all) {
    const { action, version, user, digest, refusal, seats, time } = entry;
    const [seat] = seats;
    const text = [action, version, user.join(), digest?.join(), refusal, seats.length > 1 && seats.toSorted().join()];
    const name = text.join("|");
    const own = `${custodian} ${seat}`;
    const recent = (open.get(name) ?? []).filter(({ first }) => time - first.time <= SAME_SECONDS);
    let group = recent.find(({ by }) => !by.has(own));
    if (group === undefined) {
      group = { first: entry, by: new Map(), named: new Set() };
      groups.push(group);
      recent.push(group);
    }
    open.set(name, recent);
    group.by.set(own, { custodian, seat });
    groupsOf[custodian]?.add(group);
    for (const one of seats) group.named.add(one);
  }
  const events = inOrder(groupsOf).map(({ first, by: entries }): AuditedEvent => {
    const { time, action, version, user, digest, refusal } = first;
    const found = [...entries.values()];
    const seats = found.flatMap(({ seat }) => (seat === undefined ? [] : [seat]));
    const by = [...new Set(found.map(({ custodian }) => custodian))];
    return { time, action, version, user, digest, refusal, custodians: by, seats };
  });
  return { events, findings: contradictions(plan, logs, groups) };
}

/**
 * Orders the events of all logs, preserving the order within each log. Timestamps alone would not do, since they are
 * whole seconds from different clocks. They decide only where logs disagree, as they may for simultaneous operations.
 */
function inOrder(groupsOf: readonly ReadonlySet<Group>[]): Group[] {
  const merged = new Set<Group>();
  const stacks = groupsOf.map((groups) => [...groups].reverse());
  for (;;) {
    const next = stacks.map((stack) => {
      while (merged.has(stack.at(-1) as Group)) stack.pop();
      return stack.at(-1);
    });
    const candidates = next.filter((group) => group !== undefined).sort((a, b) => a.first.time - b.first.time);
    const isNextInAll = (group: Group): boolean =>
      [...group.by.values()].every(({ custodian }) => next[custodian] === group);
    const chosen = candidates.find(isNextInAll) ?? candidates[0];
    if (chosen === undefined) return [...merged];
    merged.add(chosen);
  }
}

/**
 * Finds operations on which the logs disagree. Checks only the plan's version, since other versions may have had other
 * custodians.
 */
function contradictions(
  plan: KeyPlan,
  logs: readonly (readonly AuditEntry[] | undefined)[],
  groups: readonly Group[],
): MergedLogs["findings"] {
  const custodianOf = new Map(seatsOf(plan).flatMap((seats, custodian) => seats.map((seat) => [seat, custodian])));
  const missing = new Map<number, AuditEntry[]>();
  const incomplete: AuditEntry[] = [];
  for (const { first, by, named } of groups) {
    if (first.refusal !== "" || named.size === 0 || first.version !== plan.version) continue;
    const recorded = new Set([...by.values()].map(({ seat }) => seat));
    /** Whether the custodian's log reaches back far enough to contain the entry. */
    const shows = (custodian: number | undefined): custodian is number => {
      const oldest = logs[custodian ?? -1]?.[0];
      return oldest !== undefined && oldest.time <= first.time;
    };
    for (const seat of named) {
      const custodian = custodianOf.get(seat);
      if (!recorded.has(seat) && shows(custodian)) missing.set(custodian, [...(missing.get(custodian) ?? []), first]);
    }
    const hidden = [...custodianOf.values()].filter((custodian) => !shows(custodian)).length;
    if (named.size === recorded.size && recorded.size + hidden < signersOf(plan)) incomplete.push(first);
  }
  const describe = ([first]: readonly AuditEntry[]): string => (first ? `${first.action} at ${when(first.time)}` : "");
  return [
    ...[...missing].map(([custodian, entries]) => ({
      problem: "missing" as const,
      custodian,
      detail: `no entry for ${entries.length} operations in which its share took part, according to the log of another custodian; the first: ${describe(entries)}`,
    })),
    ...(incomplete.length === 0
      ? []
      : [
          {
            problem: "incomplete" as const,
            detail: `${incomplete.length} operations were recorded by fewer custodians than they require: they were abandoned, or other custodians omit them; the first: ${describe(incomplete)}`,
          },
        ]),
  ];
}
