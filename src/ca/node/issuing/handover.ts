/**
 * Copies the previous committee's records to a new member (docs/protocol/committee.md, sections 2.5 and 2.7): first
 * the claims (each marks a serial as used for one certificate), then the certificates, then the log of refused
 * requests, each in order of device index. If a device requests a certificate before the copy has reached it, its
 * claims are fetched separately, so that large fleets do not delay issuance. If the members stay, certificates are
 * compared by digests, and only the differences are copied (section 2.8).
 */
import { ZeroAddress } from "ethers";

import type { Office, Projection } from "../../../ledger/projection.js";
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { Pace, ownTurn } from "../../../base/runtime/pace.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { type Quorum, quorumOf } from "../../../base/statements/quorum.js";
import { type Peers, type SigningStatus, officeName, seatOf } from "../../../committee/node/published.js";
import { isChainWhole } from "../../core/claims.js";
import {
  END_OF_INDEXES,
  type Entry,
  RECORD_KEPT,
  type Table,
  byDevice,
  deviceOf,
  isMark,
  withoutWay,
  periodOfClaim,
  refusalOf,
  claimOf,
} from "../../record/entries.js";
import { type Gap, limited, overlapOf, unionOf } from "../../record/gaps.js";
import {
  GRACE_MILLISECONDS,
  RecordReader,
  type RecordSource,
  type Report,
  beginningOf,
  confirmedClaims,
  confirmedCertificates,
  confirmedLateMarks,
  countsOf,
  witnessesOf,
} from "../../record/merging.js";
import type { DeviceRange, HandoverRequest, RecordPage } from "../../record/pages.js";
import { confirmedSecondHolders } from "../../record/second-holder.js";
import { ALL_DEVICES } from "../record/entry-table.js";
import { type Compared, compareDigests } from "./compare-digests.js";
import { CopyGaps } from "./copy-gaps.js";
import type { DevicesFirst } from "./devices-first.js";
import type { IssuedStore } from "./issued-store.js";
import { PreviousMember } from "./previous-members.js";
import { RecoveryLimits } from "./recovery-limits.js";
import { comparedUntil } from "./same-members.js";
import { isBegunLongPeriod } from "./fleet-periods.js";

/** Limit for concurrent lookups of a single device's claims. */
const MAXIMUM_LOOKUPS = 64;
/**
 * Certificates are requested from this many seconds before the last completed handover, to allow for clock differences
 * and for twins that were signed later.
 */
const OVERLAP_SECONDS = 3_600;
/**
 * Limit for the refusals that are copied from one member for one device, so that it cannot displace other members'
 * entries.
 */
const RELAYED = { proven: 4, unproven: 1 } as const;
/**
 * Limit for the refusals (8 MB) that are copied from one member, beyond the count that at least f + 1 members have each
 * reported. A refusal is copied on a single member's word, so a dishonest member could otherwise fill the disk.
 */
export const MAXIMUM_RELAYED = 16_384;
/** Number of copied refusals that are written at a time. New claims have to wait behind them. */
const RELAYED_AT_ONCE = 64;
/** Time for which the members that could fill a gap are asked whether they are back. */
const PROBE_MILLISECONDS = 10_000;

export interface HandoverOptions {
  readonly periodSeconds: number;
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedStore;
  /** Connects to the members of a committee, except the one in the seat `own`. */
  readonly connect: (accounts: ReadonlyMap<number, string>, own: number | undefined) => Peers;
  /** Account of this member. */
  readonly account: string;
  readonly clock: Clock;
  readonly devicesFirst: DevicesFirst;
  /** Returns the time of a finalised block in seconds since 1970. */
  readonly timeOf: (block: number) => Promise<number>;
  readonly office: Office;
  readonly before: Office;
  /** Timestamp of the block in which the new committee took office, in seconds. */
  readonly time: number;
  /** Time to wait for previous members that may have left for good, in milliseconds. */
  readonly patience: number;
  /** Reads this member's own records; undefined if they are incomplete. */
  readonly own: ((request: HandoverRequest) => Promise<RecordPage>) | undefined;
  readonly signal: AbortSignal;
}

/** The previous members' records of certificates. */
export interface PreviousRecords {
  readonly sources: readonly RecordSource[];
  readonly quorum: Quorum;
  /** The values of `known` in the pages of a member that has completed its own handover. */
  readonly terms: readonly string[];
  /** Aborted when the handover ends. */
  readonly signal: AbortSignal;
}

/** A gap to be filled from the committee `before`. */
export interface Filling {
  readonly gap: Gap;
  /** The committees after that one. */
  readonly later: readonly Office[];
}

/** What a copy reads. */
interface Selection {
  readonly table: Table;
  readonly since: number;
}

/** An earlier committee. */
interface Earlier {
  readonly peers: Peers;
  readonly members: readonly PreviousMember[];
  readonly hadSeat: boolean;
  readonly reader: RecordReader;
  /**
   * For each table, the number of members that still answered when `patience` ran out. Later pages wait for no more
   * than these.
   */
  readonly remaining: Map<Table, number>;
}

/** Returns the first period for which a committee that takes office at `time` can sign. */
export const firstPeriodAt = (time: number, periodSeconds: number): number =>
  Math.max(0, Math.floor((time - CLOCK_SKEW_SECONDS) / periodSeconds));

/** Returns when a committee took office; undefined if that has been pruned. */
export async function startOfTerm(
  { signingStatus, timeOf }: Pick<HandoverOptions, "signingStatus" | "timeOf">,
  office: Office,
): Promise<number | undefined> {
  const takeover = signingStatus.projection.takeoverOf(office);
  return takeover && timeOf(takeover.blockNumber).catch(() => undefined);
}

/** The committee before a recovery may be dishonest as a whole, so only its direct successor reads it. */
export function mayReadBefore(projection: Projection, office: Office): boolean {
  const before = projection.takeoverOf(office)?.before;
  return !projection.recoveries.has(office.ceremony) || office.ceremony <= (before?.ceremony ?? 0n);
}

export class Handover {
  /** For each table, the device index below which all records have been copied. */
  readonly reached: Record<Table, number> = { claims: 0, certificates: 0, refusals: 0 };
  /** Numbers of entries that more than f members reported. */
  readonly taken = { claims: 0, certificates: 0 };
  readonly #options: HandoverOptions;
  readonly #earlier = new Map<string, Earlier>();
  readonly #lookups = new Map<number, Promise<boolean>>();
  readonly #since: Record<Table, number>;
  /** Undefined unless a recovery has put the new committee into office. */
  readonly #limits: RecoveryLimits | undefined;
  /** Committees of which fewer than n - f members reported their certificates. */
  readonly #lacking = new Set<Office>();
  /** The time from which the previous members' record of certificates is complete. */
  #begins = Infinity;
  /** The end of the latest gap that more than f members have despite their own handover. No earlier committee fills it. */
  #gapEnd = 0;
  readonly #missing = new CopyGaps();
  /** The times whose certificates this member lacks, and requests. */
  readonly #wanted: Gap;
  readonly #later: readonly Office[];
  /** The number of refusals copied from each member, by account. */
  readonly #relayed = new Map<string, number>();
  readonly #pace = new Pace("background");
  #relayLimit = MAXIMUM_RELAYED;

  constructor(options: HandoverOptions, filling?: Filling) {
    this.#options = options;
    const { issued, time, periodSeconds, office } = options;
    const { projection } = options.signingStatus;
    this.#limits = projection.recoveries.has(office.ceremony) ? new RecoveryLimits(projection, time) : undefined;
    const { through, gaps } = issued.state;
    // The previous members may have what this one missed at the last handover.
    this.#wanted = filling?.gap ?? [Math.min(through, gaps.find(([, end]) => end >= through)?.[0] ?? through), time];
    this.#later = filling?.later ?? [office];
    const certificates = Math.max(0, this.#wanted[0] - OVERLAP_SECONDS);
    const refusals = Math.max(certificates, time - RECORD_KEPT.seconds);
    this.#since = { claims: firstPeriodAt(time, periodSeconds), certificates, refusals };
  }

  /** Number of committees that were asked. */
  get offices(): number {
    return this.#earlier.size;
  }

  get previousRecords(): PreviousRecords {
    const { office, before, signal } = this.#options;
    const sources = signal.aborted ? [] : this.#sources(before, "certificates", 0);
    return { sources, quorum: quorumOf(before.committee.length), terms: [before, office].map(officeName), signal };
  }

  /** Takes over a whole table, as background work. @throws the signal's reason; errors of the database */
  async takeOver(table: Table): Promise<void> {
    const range = { from: this.reached[table], to: END_OF_INDEXES };
    await this.#copy({ table, since: this.#since[table] }, range, (end) => (this.reached[table] = end));
  }

  /** @param onPage called with the end of each page, once it is stored */
  async #copy(selection: Selection, { from, to }: DeviceRange, onPage?: (end: number) => void): Promise<void> {
    const { before, devicesFirst, signal } = this.#options;
    for (let at = from; at < to; onPage?.(at)) {
      await this.#pace.step();
      await devicesFirst.beforePage(at, signal);
      const range = this.#limits ? this.#limits.rangeFrom(at) : { from: at, to };
      at = range ? await this.#take(selection, range, before, this.#later, signal, false) : to;
    }
  }

  /** Returns whether n - f previous members answer with digests. */
  async canCompare(): Promise<boolean> {
    return (await this.#compare(this.#since.certificates, 0)) !== undefined;
  }

  async #compare(since: number, from: number): Promise<Compared | undefined> {
    const { own, before } = this.#options;
    return own && compareDigests({ ...this.#options, ...this.#committee(before), own }, since, from);
  }

  /** Copies the certificates of the groups whose digests differ. @returns false if digests became unavailable */
  async #takeDifferences(since: number, onPage?: (end: number) => void): Promise<boolean> {
    const { devicesFirst, signal } = this.#options;
    for (let at = 0; at < END_OF_INDEXES; onPage?.(at)) {
      await this.#pace.step();
      await devicesFirst.beforePage(at, signal);
      const compared = await this.#compare(since, at);
      if (compared === undefined) return false;
      for (const range of compared.differing) await this.#copy({ table: "certificates", since }, range);
      at = compared.end;
    }
    return true;
  }

  /** Restores the lost certificates of all terms. @returns false if too few members answered */
  async checkCertificates(): Promise<boolean> {
    return (await this.#takeDifferences(0)) && !this.#lacksPrevious;
  }

  /**
   * Takes over the certificates, and notes how complete they are.
   * @param compares whether to copy only the newest, and those of groups whose digests differ
   * @returns false if too few members reported them
   */
  async takeOverCertificates(compares: boolean): Promise<boolean> {
    const { issued, office, time, periodSeconds } = this.#options;
    if (compares) {
      // The newest come first, while members still find them in their small table of recent entries.
      await this.#copy({ table: "certificates", since: comparedUntil(time) }, ALL_DEVICES);
      await this.#takeDifferences(this.#since.certificates, (end) => (this.reached.certificates = end));
    }
    await this.takeOver("certificates");
    const { begins: own, through } = issued.state;
    // The copy began at `through`. It continues this member's record only if neither has a later gap.
    const theirs = Math.max(this.#begins, this.#gapEnd);
    const isContinued = own !== null && (theirs === Infinity || Math.max(own, theirs) <= through);
    // A copy that has no beginning because nobody answered is one gap, which can still be filled.
    const first = theirs === Infinity && this.#lacksPrevious ? 0 : theirs;
    const copied = Math.min(isContinued ? own : first, this.#since.claims * periodSeconds);
    // The previous committee cannot fill a gap in the present term.
    const begins = own !== null && own > time ? own : copied;
    const gaps = limited(unionOf(this.#unfilled(), overlapOf([[through, time]], this.#missing.gaps)));
    await issued.remember({ known: officeName(office), through: time, begins, gaps });
    return this.#lacking.size === 0;
  }

  /** Copies the certificates of the constructor's gap. @returns false if too few members answer */
  async fillGap(): Promise<boolean> {
    const { issued, before, signal } = this.#options;
    const { n, f } = quorumOf(before.committee.length);
    const sources = this.#sources(before, "certificates", this.#since.certificates);
    const probe = { f, needed: n - f, patience: PROBE_MILLISECONDS, signal };
    const { reports } = await this.#committee(before).reader.round(sources, { from: 0, to: 1 }, probe);
    if (reports.length < n - f) return false;
    await this.takeOver("certificates");
    if (this.#lacksPrevious) return false;
    signal.throwIfAborted();
    await issued.remember({ gaps: limited(this.#unfilled()) });
    return true;
  }

  get #lacksPrevious(): boolean {
    return this.#lacking.has(this.#options.before);
  }

  /** Returns the parts of this member's earlier gaps that the copy has not filled. */
  #unfilled(): Gap[] {
    const { issued, periodSeconds } = this.#options;
    const [[start, end], theirs] = [this.#wanted, Math.max(this.#begins, this.#gapEnd)];
    // The beginning of a record can be two periods later than it says.
    const first = Math.max(start, theirs > 0 ? theirs + 2 * periodSeconds : 0);
    return overlapOf(issued.state.gaps, unionOf([[0, first]], this.#missing.gaps, [[end, Infinity]]));
  }

  /** Copies the claims of one device. @returns false if that fails, or takes 2 s longer than `GRACE_MILLISECONDS` */
  lookUp(index: number): Promise<boolean> {
    const known = this.#lookups.get(index);
    if (known !== undefined || this.#lookups.size >= MAXIMUM_LOOKUPS) return known ?? Promise.resolve(false);
    const { before, clock, signal } = this.#options;
    const over = new AbortController();
    const stop = AbortSignal.any([signal, over.signal]);
    void pause(GRACE_MILLISECONDS + 2_000, stop, clock).then(() => over.abort());
    const claims = { table: "claims", since: this.#since.claims } as const;
    const lookup = this.#take(claims, { from: index, to: index + 1 }, before, this.#later, stop, true)
      .then(
        () => true,
        () => false,
      )
      .finally(() => {
        over.abort();
        this.#lookups.delete(index);
      });
    this.#lookups.set(index, lookup);
    return lookup;
  }

  close(): void {
    for (const { peers } of this.#earlier.values()) peers.close();
  }

  /**
   * Copies one page of records from a committee, starting at the beginning of the range. If too few of its members had
   * completed their own handover, the same devices are also read from the committee before it.
   * @param later the committees after `from`, newest first
   * @returns the device index at which the next page begins
   */
  async #take(
    { table, since }: Selection,
    range: DeviceRange,
    from: Office,
    later: readonly Office[],
    signal: AbortSignal,
    isUrgent: boolean,
  ): Promise<number> {
    const { office, signingStatus, patience } = this.#options;
    const { reader, remaining } = this.#committee(from);
    const { n, f } = quorumOf(from.committee.length);
    // The members of a committee that was removed from office may be permanently unavailable.
    const isGone = office.ceremony < from.ceremony;
    const { end, reports } = await reader.round(this.#sources(from, table, since), range, {
      f,
      needed: remaining.get(table) ?? n - f,
      // Claims are awaited without a time limit, because a missing claim could let a serial be signed twice.
      patience: isUrgent || (table === "claims" && !isGone) ? undefined : patience,
      isUrgent,
      signal,
    });
    if (!isUrgent && end < range.to) await ownTurn();
    const isFew = reports.length < n - f;
    if (isFew) remaining.set(table, reports.length);
    const permitted = reports.map((one) => ({
      ...one,
      entries: this.#limits?.permitted(table, one.entries, since) ?? one.entries,
    }));
    await this.#store(table, permitted, quorumOf(from.committee.length));
    if (table === "certificates" && isFew) await this.#noteFew(permitted, from, later.at(-1) as Office);
    // Skip the rest of the range. An entry needs more than f reports, so these few members cannot confirm any, and a
    // dishonest one could send short pages for ever.
    if (isFew && reports.length <= f) return range.to;
    const names = [...later, from].map(officeName);
    if (table === "certificates") {
      const ends = reports.map(({ known, begins }) => (known !== null && names.includes(known) ? (begins ?? 0) : 0));
      this.#gapEnd = Math.max(this.#gapEnd, ends.toSorted((a, b) => b - a)[f] ?? 0);
    }
    if (table === "refusals" || (table === "certificates" && isFew)) return end;
    const before = signingStatus.projection.takeoverOf(from)?.before;
    const isWhole = isChainWhole(reports, new Set(names), f);
    const isLast = isWhole || isGone || !mayReadBefore(signingStatus.projection, from);
    if (isLast || before === undefined || names.includes(officeName(before))) {
      if (table !== "certificates") return end;
      const counted = reports.filter(({ known }) => !isWhole || (known !== null && names.includes(known)));
      this.#missing.noteQuorum(counted, f, (await startOfTerm(this.#options, from)) ?? Infinity);
      return end;
    }
    for (let at = range.from; at < end;)
      at = await this.#take({ table, since }, { from: at, to: end }, before, [...later, from], signal, isUrgent);
    return end;
  }

  /** Notes the gap that a page of certificates from fewer than n - f members leaves. @param next the committee after theirs */
  async #noteFew(reports: readonly Report[], from: Office, next: Office): Promise<void> {
    const { issued, time } = this.#options;
    this.#lacking.add(from);
    const end = (await startOfTerm(this.#options, next)) ?? time;
    const marks = this.#missing.noteFew(reports, quorumOf(from.committee.length).f, end, time);
    // A mark beside this member's own entry would withdraw its word for that certificate.
    const isNew = (mark: Entry): boolean =>
      !issued.certificates.ofDevice(deviceOf(mark)).some((own) => withoutWay(own) === withoutWay(mark));
    await issued.certificates.store(marks.filter(isNew));
  }

  /** Merges the members' reports for one page, and stores the result. */
  async #store(table: Table, reports: readonly Report[], { n, t, f }: Quorum): Promise<void> {
    const { issued, account, clock, time, periodSeconds } = this.#options;
    const stored = new Set(reports.find(({ name }) => name === account)?.entries);
    const isNew = (entry: Entry): boolean => !stored.has(entry);
    if (table === "claims") {
      // Ignore claims for future periods. A dishonest committee could otherwise use up quotas beyond the recovery that
      // replaces it.
      const lastPeriod = Math.floor((time + CLOCK_SKEW_SECONDS) / periodSeconds) + 1;
      const claims = confirmedClaims(reports, { n, f }).filter(
        (entry) =>
          periodOfClaim(entry) <= lastPeriod ||
          isBegunLongPeriod(this.#options.signingStatus.projection, claimOf(entry), time),
      );
      failpoint("inheritance.before-write");
      await issued.inherit(claims.filter(isNew));
      this.taken.claims += claims.length;
    } else if (table === "certificates") {
      const certificates = confirmedCertificates(countsOf(reports, f), f);
      const missing = certificates.filter(isNew);
      // A member that stays lacks at most marks in most pages, and those need no witnesses.
      const witnesses = witnessesOf(missing.every(isMark) ? [] : reports, f);
      // If fewer than t previous members are left, a certificate counts as signed when all remaining members vouch for
      // it.
      const needed = Math.min(t, reports.length);
      await issued.certificates.takeOver(missing, (entry) => (witnesses.get(entry) ?? 0) >= needed);
      await issued.certificates.store(confirmedLateMarks(reports, f));
      const begins = beginningOf(reports, f) ?? Infinity;
      this.#begins = Math.min(this.#begins, begins);
      this.taken.certificates += certificates.length;
    } else {
      const latest = seconds(clock) + CLOCK_SKEW_SECONDS;
      // This member vouches for these from now on, so that the warning outlasts the committee that raised it.
      const secondHolders = [...confirmedSecondHolders(reports, f, latest).values()];
      await Promise.all(secondHolders.map((found) => issued.refusals.add(found)));
      this.#relayLimit += reports.map(({ entries }) => entries.length).toSorted((a, b) => b - a)[f] ?? 0;
      for (const { name, entries } of reports.filter((report) => report.name !== account)) {
        const relayed = byDevice(entries).flatMap((own) => {
          const all = own.map(refusalOf).filter(({ time }) => time <= latest);
          const newest = (isProven: boolean, count: number) =>
            all.filter((one) => one.isProven === isProven).slice(-count);
          return [...newest(true, RELAYED.proven), ...newest(false, RELAYED.unproven)];
        });
        const before = this.#relayed.get(name) ?? 0;
        const taken = relayed.slice(0, this.#relayLimit - before);
        this.#relayed.set(name, before + taken.length);
        while (taken.length > 0) {
          const some = taken.splice(0, RELAYED_AT_ONCE);
          await Promise.all(some.map((refusal) => issued.refusals.add({ ...refusal, isRelayed: true })));
        }
      }
    }
  }

  #sources(from: Office, table: Table, since: number): RecordSource[] {
    const { office, own, account } = this.#options;
    const { members, hadSeat } = this.#committee(from);
    const request = { ceremony: Number(office.ceremony), table, since, withGaps: table === "certificates" };
    const sources = members.map((member) => member.source(request));
    const self: RecordSource | undefined = own && { name: account, read: async (part) => own({ ...request, ...part }) };
    return self && hadSeat ? [...sources, self] : sources;
  }

  #committee(office: Office): Earlier {
    const term = officeName(office);
    const known = this.#earlier.get(term);
    if (known !== undefined) return known;
    const { connect, clock, signal } = this.#options;
    const accounts = new Map(
      office.committee.flatMap((member, i) => (member === ZeroAddress ? [] : [[i + 1, member] as const])),
    );
    const own = seatOf(accounts, this.#options.account);
    const peers = connect(accounts, own);
    const members = [...accounts].flatMap(([seat, account]) =>
      seat === own ? [] : new PreviousMember({ peers, seat, account, clock, signal }),
    );
    const earlier = {
      peers,
      members,
      hadSeat: own !== undefined,
      reader: new RecordReader(clock),
      remaining: new Map(),
    };
    this.#earlier.set(term, earlier);
    return earlier;
  }
}
