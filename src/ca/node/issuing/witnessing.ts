/**
 * Adds the certificates that t other members have signed to this member's record of certificates
 * (docs/protocol/committee.md, section 2.7). A registrar treats a certificate as issued only if t members vouch for
 * it. Often exactly t have signed it, so without these copies one unreachable signer would leave too few.
 */
import { pause, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { Pace } from "../../../base/runtime/pace.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { END_OF_INDEXES, type Entry, isMark } from "../../record/entries.js";
import { type RecordSource, confirmedCertificates, countsOf, witnessesOf } from "../../record/merging.js";
import { isRequestNote } from "../../record/notes.js";
import type { DevicesFirst } from "./devices-first.js";
import { FellowMembers, type FellowOptions } from "./fellow-members.js";
import type { IssuedStore } from "./issued-store.js";

const INTERVAL_MILLISECONDS = 30_000;
/**
 * Each pass looks back this far, since a new certificate's start time can lag by the signers' clock skew, this member's
 * skew, and the signing time.
 */
const OVERLAP_SECONDS = 2 * CLOCK_SKEW_SECONDS + 30;
/**
 * Interval at which the progress is stored. After a restart, the certificates since the stored time are read again, and
 * all members scan their whole table unless that time is still in the table `recent`.
 */
const REMEMBER_SECONDS = 300;

export interface WitnessingOptions extends FellowOptions {
  readonly issued: IssuedStore;
  /** The first pass after a long handover scans the whole table. */
  readonly devicesFirst: DevicesFirst;
  /**
   * Returns whether a handover, or the rebuilding of a lost database, is still copying certificates from other members.
   */
  readonly isBusy: () => boolean;
  readonly log: Logger;
}

/** Runs until the signal is aborted. Never rejects. */
export async function keepWitnessing(options: WitnessingOptions): Promise<void> {
  const { issued, isBusy, clock, log, signal } = options;
  const members = new FellowMembers(options);
  let { witnessed } = issued.state;
  /**
   * For each unreachable member, the time up to which its records were read. When it returns, copying resumes from that
   * time.
   */
  let absent = new Map<string, number>();
  let unread = witnessed;
  for (;;) {
    await pause(INTERVAL_MILLISECONDS, signal, clock);
    if (signal.aborted) return;
    const now = seconds(clock);
    const since = Math.max(0, Math.min(now, Math.max(unread, issued.state.through)) - OVERLAP_SECONDS);
    try {
      const missing = isBusy() ? undefined : await copySigned(options, members, since);
      if (missing === undefined) continue;
      unread = Math.min(now, ...[...absent].flatMap(([name, time]) => (missing.has(name) ? [] : time)));
      absent = new Map([...missing].map((name) => [name, absent.get(name) ?? witnessed]));
      witnessed = now;
      const complete = Math.min(unread, ...absent.values());
      if (Math.abs(complete - issued.state.witnessed) >= REMEMBER_SECONDS)
        await issued.remember({ witnessed: complete });
    } catch (error) {
      if (!signal.aborted) log.warn({ error }, "the certificates of other members were not copied; trying again");
    }
  }
}

/**
 * Copies the certificates for which t members vouch, and the marks and notes that a handover would copy.
 * @returns the members that did not answer; undefined if fewer than t answered
 */
async function copySigned(
  { issued, account, devicesFirst, signal }: WitnessingOptions,
  members: FellowMembers,
  since: number,
): Promise<ReadonlySet<string> | undefined> {
  const { t, f } = members.quorum;
  const own: RecordSource = {
    name: account,
    read: async (range) => ({ ...issued.certificates.page(range, since), known: null, begins: null }),
  };
  const absent = new Set<string>();
  const pace = new Pace("background");
  for (let from = 0; from < END_OF_INDEXES; await pace.step()) {
    await devicesFirst.beforePage(from, signal);
    const { end, reports, missing } = await members.read(
      { table: "certificates", since, from, to: END_OF_INDEXES },
      own,
    );
    if (reports.length < t) return undefined;
    for (const name of missing.keys()) absent.add(name);
    const held = witnessesOf(reports.filter(({ name }) => name === account));
    const signed = [...witnessesOf(reports)].flatMap(([entry, count]) => (count >= t && !held.has(entry) ? entry : []));
    const noted = new Set(reports.find(({ name }) => name === account)?.entries.filter(isMark));
    // Copies of requests would outlast the few that their signers keep, and so grow without a limit.
    const isWanted = (entry: Entry): boolean => isMark(entry) && !noted.has(entry) && !isRequestNote(entry);
    const marks = confirmedCertificates(countsOf(reports), f).filter(isWanted);
    await issued.certificates.store([...signed, ...marks]);
    from = end;
  }
  return absent;
}
