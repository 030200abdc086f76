/**
 * Reads the entries (used serials, certificates or refusals) of one range of devices from all members of a committee,
 * and counts who reports each entry (docs/protocol/committee.md, section 2.7). Of the t signers of a certificate more
 * than f are neither corrupt nor unavailable, so the entries that more than f report include all certificates, and none
 * that only dishonest members name.
 */
import { type Clock, pause } from "../../base/runtime/clock.js";
import {
  type Entry,
  SERIAL_DIGITS,
  blockingClaim,
  digits,
  hearsayOf,
  isHearsay,
  isMark,
  isNote,
  ownWayOf,
  twinEndOf,
  withoutWay,
} from "./entries.js";
import { type DeviceRange, MAXIMUM_PAGE_BYTES, type RecordPage, type WantedDevices } from "./pages.js";
import type { Quorum } from "../../base/statements/quorum.js";

/** Milliseconds that remaining members have to answer once enough have. */
export const GRACE_MILLISECONDS = 4_000;
/** Milliseconds for which a member that missed `GRACE_MILLISECONDS` is still asked, but not waited for. */
const LATE_MILLISECONDS = 30_000;

const OVER = new Error("the page is no longer needed");

export interface RecordSource {
  /** The member's account. */
  readonly name: string;
  /** Returns the first page of a range. The signal is aborted when the page is no longer needed. */
  read(range: WantedDevices, signal: AbortSignal): Promise<RecordPage>;
}

export interface Report extends RecordPage {
  readonly name: string;
}

/** The result of one read from all members: their entries from the first requested device up to the index `end`. */
export interface Round {
  readonly end: number;
  readonly reports: readonly Report[];
  /** Members without a report, with their errors; undefined for one that was too slow. */
  readonly missing: ReadonlyMap<string, unknown>;
}

export interface RoundOptions {
  readonly f: number;
  /** Number of reports after which the remaining members get only `GRACE_MILLISECONDS` more. */
  readonly needed: number;
  /** Milliseconds after which fewer than `needed` reports are accepted. By default that requires all others to fail. */
  readonly patience?: number | undefined;
  /** Ends the grace as soon as the missing members could not change which entries more than f report. */
  readonly isUrgent?: boolean;
  readonly signal: AbortSignal;
}

export class RecordReader {
  readonly #clock: Clock;
  /** Time until which a member is not waited for, so that one that hangs does not delay every page. */
  readonly #late = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Reads a page from each member. The round extends to the end of the (f + 1)th shortest page, so that dishonest
   * members cannot slow it down with short pages. Members with shorter pages are asked for the rest.
   * @throws the signal's reason
   */
  async round(sources: readonly RecordSource[], { from, to }: DeviceRange, options: RoundOptions): Promise<Round> {
    const missing = new Map<string, unknown>();
    const first = await this.#ask(sources, { from, to }, options, missing);
    const ends = first.map(({ end }) => end).toSorted((a, b) => a - b);
    const goal = ends[Math.min(options.f, ends.length - 1)] ?? to;
    const short = new Map(first.filter((report) => report.end < goal).map((report) => [report.name, report]));
    const continued = sources.flatMap((source): RecordSource[] => {
      const begun = short.get(source.name);
      return begun ? [{ name: source.name, read: (_, signal) => readOn(source, begun, goal, signal) }] : [];
    });
    const rest = await this.#ask(continued, { from, to: goal }, { ...options, needed: 0, isUrgent: false }, missing);
    const whole = [...first.filter(({ name }) => !short.has(name)), ...rest];
    // If too few members delivered entries up to `goal`, end at the shortest first page, which all reports cover.
    const isEnough = whole.length >= Math.min(options.needed, first.length);
    if (!isEnough) for (const name of short.keys()) missing.delete(name);
    const end = isEnough ? goal : (ends[0] ?? to);
    const limit = digits(end, 6);
    const reports = (isEnough ? whole : first).map((report) =>
      report.end === end ? report : { ...report, end, entries: report.entries.filter((entry) => entry < limit) },
    );
    for (const { name } of reports) this.#late.delete(name);
    return { end, reports, missing };
  }

  async #ask(
    sources: readonly RecordSource[],
    range: DeviceRange,
    { f, needed, patience, isUrgent, signal }: RoundOptions,
    missing: Map<string, unknown>,
  ): Promise<Report[]> {
    const clock = this.#clock;
    const reports: Report[] = [];
    const open = new Set(sources.map(({ name }) => name));
    const over = new AbortController();
    const stop = AbortSignal.any([signal, over.signal]);
    const endAfter = async (milliseconds: number): Promise<void> => {
      await pause(milliseconds, stop, clock);
      if (stop.aborted) return;
      for (const name of open) this.#late.set(name, clock.now() + LATE_MILLISECONDS);
      over.abort(OVER);
    };
    let isGrace = false;
    const look = (): void => {
      if (open.size === 0) return over.abort(OVER);
      if (reports.length < needed) return;
      const isLate = (name: string): boolean => (this.#late.get(name) ?? 0) > clock.now();
      if (isUrgent ? isDecided(reports, open.size, f) : needed > 0 && [...open].every(isLate)) return over.abort(OVER);
      if (!isGrace) void endAfter(GRACE_MILLISECONDS);
      isGrace = true;
    };
    signal.throwIfAborted();
    // Use `once`, since Node never collects a combined signal that still has a listener.
    const ended = new Promise((resolve) => stop.addEventListener("abort", resolve, { once: true }));
    if (patience !== undefined) void endAfter(patience);
    for (const source of sources) {
      const { name } = source;
      const finishMember = (note: () => void): void => {
        if (stop.aborted) return;
        note();
        open.delete(name);
        look();
      };
      source.read(range, stop).then(
        (page) => finishMember(() => reports.push({ ...page, name })),
        (error: unknown) => finishMember(() => missing.set(name, error)),
      );
    }
    look();
    await ended;
    signal.throwIfAborted();
    for (const name of open) missing.set(name, undefined);
    return reports;
  }
}

/** Continues a member's page up to `end`. */
async function readOn(source: RecordSource, begun: RecordPage, end: number, signal: AbortSignal): Promise<RecordPage> {
  let page = begun;
  while (page.end < end) {
    signal.throwIfAborted();
    const bytes = (page.entries.length * (page.entries[0]?.length ?? 0)) / 2;
    if (bytes > MAXIMUM_PAGE_BYTES) throw new RangeError(`its report has ${bytes} bytes where others have one page`);
    const next = await source.read({ from: page.end, to: end }, signal);
    page = { ...page, end: next.end, entries: page.entries.concat(next.entries) };
  }
  return page;
}

function isDecided(reports: readonly Report[], open: number, f: number): boolean {
  return open <= f && [...exactCounts(reports).values()].every((count) => count > f || count + open <= f);
}

type Entries = Pick<RecordPage, "entries">;

function exactCounts(reports: readonly Entries[]): Map<Entry, number> {
  const counts = new Map<Entry, number>();
  for (const { entries } of reports) for (const entry of entries) counts.set(entry, (counts.get(entry) ?? 0) + 1);
  return counts;
}

/**
 * Returns the number of members that report each entry: a certificate, or a mark that annotates one (entries.ts).
 *
 * An entry includes the enrolment protocol, its `way`. An agent's request and an EST request can yield the same
 * certificate, so a dishonest collector could split its count by sending each request to some of the signers. Two
 * entries that differ only in these protocols are therefore counted together, under the more frequent one.
 * @param f given by members that copy the record: the agent's protocol then wins with more than f reports, since a
 *   tightened fleet protects only keys that are recorded as an agent's
 */
export function countsOf(reports: readonly Entries[], f = Infinity): Map<Entry, number> {
  const counts = exactCounts(reports);
  const renamed = new Map<Entry, Entry>();
  for (const [entry, count] of counts) {
    const own = ownWayOf(entry);
    if (own === undefined || !counts.has(own)) continue;
    const asOwn = counts.get(own) ?? 0;
    if (count > asOwn && asOwn <= f) renamed.set(own, entry);
    else renamed.set(entry, own);
  }
  if (renamed.size === 0) return counts;
  return exactCounts(
    reports.map(({ entries }) => ({ entries: [...new Set(entries.map((entry) => renamed.get(entry) ?? entry))] })),
  );
}

/**
 * Returns the number of members that vouch for each certificate: they signed it, or saw that t members vouch for it.
 */
export function witnessesOf(reports: readonly Entries[], f?: number): Map<Entry, number> {
  return countsOf(
    reports.map(({ entries }) => {
      const doubted = new Set(entries.filter(isHearsay));
      return { entries: entries.filter((one) => !isMark(one) && (doubted.size === 0 || !doubted.has(hearsayOf(one)))) };
    }),
    f,
  );
}

/**
 * Returns a claim for each serial that more than f of n members report, ascending. A repeated request for the claimed
 * bytes is signed again, so a digest is kept only if its rivals are too few to have been signed, even with all members
 * that have not reported.
 */
export function confirmedClaims(reports: readonly Entries[], { n, f }: Pick<Quorum, "n" | "f">): Entry[] {
  const serials = new Map<string, Entry[]>();
  for (const { entries } of reports) {
    for (const [i, entry] of entries.entries()) {
      const serial = entry.slice(0, SERIAL_DIGITS);
      // Only a member's last claim for a serial counts.
      if (entries[i + 1]?.startsWith(serial)) continue;
      if (serials.get(serial)?.push(entry) === undefined) serials.set(serial, [entry]);
    }
  }
  const confirmed: Entry[] = [];
  for (const [serial, claims] of serials) {
    if (claims.length <= f) continue;
    const isUndisputed = (claim: Entry): boolean => {
      const count = claims.filter((other) => other === claim).length;
      return count === claims.length || (count > f && claims.length - count + n - reports.length <= f);
    };
    confirmed.push(claims.find(isUndisputed) ?? blockingClaim(serial));
  }
  return confirmed.sort();
}

/**
 * Returns the certificates that more than f members report, ascending, with their marks: the notes that a certificate
 * got a twin or went through a CoAP gateway. One report is enough for a mark, since only one member sees a gateway's
 * request, and only some members sign a twin. The end of a twin and a note need more than f reports, like
 * a certificate.
 */
export function confirmedCertificates(counts: ReadonlyMap<Entry, number>, f: number): Entry[] {
  const [found, marks]: [Entry[], Entry[]] = [[], []];
  for (const [entry, count] of counts) {
    if (isHearsay(entry)) continue;
    if (isMark(entry) && twinEndOf(entry) === undefined && !isNote(entry)) marks.push(entry);
    else if (count > f) found.push(entry);
  }
  const marked = new Set(marks.length === 0 ? [] : found.map(withoutWay));
  return found.concat(marks.filter((mark) => marked.has(withoutWay(mark)))).sort();
}

/** Returns the marks of late repeats that more than f members report. Unlike other marks, they follow no certificate. */
export function confirmedLateMarks(reports: readonly Entries[], f: number): Entry[] {
  const marks = reports.map(({ entries }) => ({
    entries: entries.filter((entry, i) => isHearsay(entry) && !entries[i - 1]?.startsWith(withoutWay(entry))),
  }));
  return [...countsOf(marks)].flatMap(([mark, count]) => (count > f ? mark : []));
}

/** Returns the time since which more than f members have recorded certificates; null if at most f have a record. */
export function beginningOf(reports: readonly RecordPage[], f: number): number | null {
  return reports.flatMap(({ begins }) => begins ?? []).toSorted((a, b) => a - b)[f] ?? null;
}
