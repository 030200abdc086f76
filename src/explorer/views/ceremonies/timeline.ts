/** An attempt of a ceremony as a timeline: how long each member took for each of its duties. */
import type { Labels } from "../../labels.js";
import type { Source } from "../../lines.js";
import { membersNamed, span } from "../../wording.js";
import type { Draft, Person } from "./draft.js";
import type { Bar, Duty, Phase, PhaseSpan, Timeline, TimelineRow } from "./view.js";

interface Row extends TimelineRow {
  seat: number;
  dealer: number;
  readonly bars: Bar[];
}

/**
 * Returns the chart's bar for one duty: done, still awaited, or missed.
 * @param over end of the time for this duty; undefined while it lasts
 */
function barOf(duty: Duty, start: number, source: Source | undefined, over: number | undefined): Bar {
  if (source !== undefined) return { duty, start, end: source.time, state: "done", source };
  return over === undefined ? { duty, start, state: "awaited" } : { duty, start, end: over, state: "missed" };
}

export function timelineOf(draft: Draft): Timeline {
  const { phases, people, dealers, absent } = draft;
  const spanOf = (phase: Phase): PhaseSpan | undefined => phases.find((one) => one.phase === phase);
  const [accept, deal, complain] = [spanOf("accept"), spanOf("deal"), spanOf("complain")];
  const end = phases.at(-1)?.end;
  const rows = new Map<string, Row>();
  const rowOf = (account: string): Row => {
    const row = rows.get(account) ?? { account, seat: 0, dealer: 0, bars: [] };
    rows.set(account, row);
    return row;
  };
  for (const one of people.values()) {
    const row = rowOf(one.account);
    row.seat = one.seat;
    if (accept !== undefined) row.bars.push(barOf("accept", one.invited, one.accepted, accept.end));
  }
  for (const one of absent) rowOf(one.account).bars.push(barOf("accept", one.invited, undefined, one.until));
  for (const one of (dealers.size > 0 ? dealers : people).values()) {
    const row = rowOf(one.account);
    row.dealer = one.seat;
    if (deal === undefined || one.seat === 0) continue;
    const reason = whyUncounted(draft, one);
    const bar = barOf("deal", deal.start, one.dealt, deal.end);
    row.bars.push(reason === undefined ? bar : { ...bar, uncounted: reason });
  }
  for (const one of people.values()) {
    if (complain === undefined || one.seat === 0) continue;
    rowOf(one.account).bars.push(barOf("acknowledge", complain.start, one.acknowledged, end));
  }
  // Sort each row's bars by time, because a candidate may be invited again after others were replaced.
  for (const { bars } of rows.values()) bars.sort((a, b) => a.start - b.start);
  const sorted = [...rows.values()].toSorted((a, b) => (a.seat || 99) - (b.seat || 99) || a.dealer - b.dealer);
  return {
    start: accept?.start ?? 0,
    ...(end === undefined ? {} : { end }),
    phases,
    rows: sorted,
    words: headlineOf({ phases, rows: sorted }, draft.cause),
  };
}

/**
 * Returns why a member's dealing was not used for the key. Undefined if it was used, if that is not decided yet, or if
 * the member did not deal.
 */
function whyUncounted({ phases, failures }: Draft, { account, dealt, counted }: Person): string | undefined {
  if (dealt === undefined || counted || !phases.some(({ phase }) => phase === "acknowledge")) return undefined;
  const failure = failures.find((one) => one.account === account && !one.isMissed);
  return failure?.words ?? "not needed: the valid dealings of the lowest seats are enough";
}

/**
 * Names members by their seat in the outgoing committee, as all other texts do. Incoming members are named by account.
 */
function named(rows: readonly TimelineRow[], labels: Labels | undefined): string {
  return membersNamed(
    rows.map(({ account, dealer }) => ({ account, seat: dealer })),
    labels,
  );
}

const AWAITED: Readonly<Record<Duty, (members: string) => string>> = {
  accept: (members) => `waits for ${members} to accept`,
  deal: (members) => `waits for the dealings of ${members}`,
  acknowledge: (members) => `waits for ${members} to acknowledge their shares`,
};

/**
 * Summarises an attempt, such as "took 9 s; slowest: seat 6".
 * @param cause why the attempt failed, if it did
 */
export function headlineOf(
  { phases, rows }: Pick<Timeline, "phases" | "rows">,
  cause: string | undefined,
  labels?: Labels,
): string {
  const [first, last] = [phases[0], phases.at(-1)];
  if (first === undefined || last === undefined) return "";
  if (last.end !== undefined) {
    const seconds = span(last.end - first.start);
    const took = cause === undefined ? `took ${seconds}` : `failed after ${seconds}: ${cause}`;
    const missing = rows.filter(({ bars }) => bars.at(-1)?.state === "missed");
    if (missing.length > 0) return `${took}; missing: ${named(missing, labels)}`;
    const slowest = cause === undefined ? slowestOf(rows) : [];
    return slowest.length === 0 ? took : `${took}; slowest: ${named(slowest, labels)}`;
  }
  const duty = last.phase === "accept" || last.phase === "deal" ? last.phase : "acknowledge";
  const awaited = rows.filter(({ bars }) => bars.some((bar) => bar.duty === duty && bar.state === "awaited"));
  return awaited.length === 0 ? "waits for the next phase" : AWAITED[duty](named(awaited, labels));
}

/** Returns the members whose duties took longest in total; none if most members took that long. */
function slowestOf(rows: readonly TimelineRow[]): readonly TimelineRow[] {
  const total = ({ bars }: TimelineRow): number => bars.reduce((sum, { start, end = start }) => sum + end - start, 0);
  const most = Math.max(0, ...rows.map(total));
  const slowest = rows.filter((row) => total(row) === most);
  return 2 * slowest.length > rows.length ? [] : slowest;
}
