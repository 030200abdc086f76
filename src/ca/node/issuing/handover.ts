/**
 * One handover of records, as a new member reads it (docs/protocol.md, sections 13.5 and 13.7). It takes over the
 * claims, then the certificates, then the refusals, each in order of the devices. A device that asks before its turn
 * has its claims fetched alone, so issuance does not wait for the size of the fleets.
 */
import { ZeroAddress } from "ethers";

import type { Office } from "../../../base/ledger/projection.js";
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { Pace, ownTurn } from "../../../base/runtime/pace.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { type Peers, type SigningStatus, officeName, seatOf } from "../../../committee/node/published.js";
import { isChainWhole } from "../../core/issued-serials.js";
import {
  END_OF_INDEXES,
  type Entry,
  RECORD_KEPT,
  type Table,
  byDevice,
  periodOfClaim,
  refusalOf,
} from "../../record/entries.js";
import {
  GRACE_MILLISECONDS,
  RecordReader,
  type RecordSource,
  type Report,
  beginningOf,
  confirmed,
  confirmedCertificates,
  countsOf,
} from "../../record/merging.js";
import type { DeviceRange, HandoverRequest, RecordPage } from "../../record/pages.js";
import type { IssuedBook, SerialRules } from "./issued-book.js";
import { PreviousMember } from "./previous-members.js";

/** Devices whose claims are fetched alone at the same time. */
const MAXIMUM_LOOKUPS = 64;
/** Seconds before the last handover from which certificates are requested again, for clocks and late twins. */
const OVERLAP_SECONDS = 3_600;
/** Refusals of each kind and device that are taken from one member, which so cannot displace those of the others. */
const RELAYED = { proven: 4, unproven: 1 } as const;
/** Refusals that are taken from one member beyond the number that f + 1 have, 8 MB: nobody confirms them, so it could fill the disk. */
export const MAXIMUM_RELAYED = 16_384;
/** Refusals that wait for the disk at once, ahead of claims. */
const RELAYED_AT_ONCE = 64;

export interface HandoverOptions extends SerialRules {
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedBook;
  /** Connects to the members of a committee, except the one in the seat `own`. */
  readonly connect: (accounts: ReadonlyMap<number, string>, own: number | undefined) => Peers;
  /** Account of this member. */
  readonly account: string;
  readonly clock: Clock;
  readonly office: Office;
  readonly before: Office;
  /** Seconds of the block in which `office` began. */
  readonly time: number;
  /** Milliseconds for which members that may be gone are waited for. */
  readonly patience: number;
  /** Reads this member's own records; undefined if they are incomplete. */
  readonly own: ((request: HandoverRequest) => RecordPage) | undefined;
  readonly signal: AbortSignal;
}

/** An earlier committee. */
interface Earlier {
  readonly peers: Peers;
  readonly members: readonly PreviousMember[];
  readonly hadSeat: boolean;
  readonly reader: RecordReader;
  /** By table: the number of reports that it still gave after `patience`. */
  readonly remaining: Map<Table, number>;
}

/** Returns the first period for which a committee that takes office at `time` can sign. */
export const firstPeriodAt = (time: number, periodSeconds: number): number =>
  Math.max(0, Math.floor((time - CLOCK_SKEW_SECONDS) / periodSeconds));

export class Handover {
  /** Devices below these indexes are taken over. */
  readonly reached: Record<Table, number> = { claims: 0, certificates: 0, refusals: 0 };
  /** Numbers of entries that more than f members reported. */
  readonly taken = { claims: 0, certificates: 0 };
  readonly #options: HandoverOptions;
  readonly #earlier = new Map<string, Earlier>();
  readonly #lookups = new Map<number, Promise<boolean>>();
  readonly #since: Record<Table, number>;
  /** Committees of which fewer than n - f members reported their certificates. */
  readonly #lacking = new Set<Office>();
  /** Time from which the members have all certificates. */
  #begins = Infinity;
  /** By account: the number of refusals taken from it. */
  readonly #relayed = new Map<string, number>();
  #relayLimit = MAXIMUM_RELAYED;

  constructor(options: HandoverOptions) {
    this.#options = options;
    const { issued, time, periodSeconds } = options;
    const certificates = Math.max(0, issued.state.through - OVERLAP_SECONDS);
    const refusals = Math.max(certificates, time - RECORD_KEPT.seconds);
    this.#since = { claims: firstPeriodAt(time, periodSeconds), certificates, refusals };
  }

  /** Number of committees that were asked. */
  get offices(): number {
    return this.#earlier.size;
  }

  /** Takes over a whole table, as background work. @throws the signal's reason; errors of the database */
  async takeOver(table: Table): Promise<void> {
    const { before, office, signal } = this.#options;
    const pace = new Pace("background");
    while (this.reached[table] < END_OF_INDEXES) {
      await pace.step();
      const range = { from: this.reached[table], to: END_OF_INDEXES };
      this.reached[table] = await this.#take(table, range, before, [officeName(office)], signal, false);
    }
  }

  /** Takes over the certificates, and notes how complete they are. @returns false if too few members reported them */
  async takeOverCertificates(): Promise<boolean> {
    const { issued, office, before, time, periodSeconds } = this.#options;
    await this.takeOver("certificates");
    const isWhole = this.#lacking.size === 0;
    const earliest = Math.min(this.#begins, issued.state.begins ?? Infinity, this.#since.claims * periodSeconds);
    const begins = isWhole ? earliest : time;
    // The previous committee is asked once more, at the next handover. An earlier one has had that chance.
    await issued.remember(
      this.#lacking.has(before) ? { begins } : { known: officeName(office), through: time, begins },
    );
    return isWhole;
  }

  /** Takes over the claims of one device. @returns false if that fails within the grace and a little more */
  lookUp(index: number): Promise<boolean> {
    const known = this.#lookups.get(index);
    if (known !== undefined || this.#lookups.size >= MAXIMUM_LOOKUPS) return known ?? Promise.resolve(false);
    const { before, office, clock, signal } = this.#options;
    const over = new AbortController();
    const stop = AbortSignal.any([signal, over.signal]);
    void pause(GRACE_MILLISECONDS + 2_000, stop, clock).then(() => over.abort());
    const lookup = this.#take("claims", { from: index, to: index + 1 }, before, [officeName(office)], stop, true)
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
   * Takes over the first devices of a range from a committee, and if too few of its members had all entries, from
   * earlier ones: a member that could not take them over in its own term reports that.
   * @param later names of the terms after `from`
   * @returns the end of those devices
   */
  async #take(
    table: Table,
    range: DeviceRange,
    from: Office,
    later: readonly string[],
    signal: AbortSignal,
    isUrgent: boolean,
  ): Promise<number> {
    const { office, signingStatus, own, account, patience } = this.#options;
    const { members, hadSeat, reader, remaining } = this.#committee(from);
    const { n, f } = quorumOf(from.committee.length);
    const request = { ceremony: Number(office.ceremony), table, since: this.#since[table] };
    const sources = members.map((member) => member.source(request));
    const self: RecordSource | undefined = own && { name: account, read: async (part) => own({ ...request, ...part }) };
    // The members of a committee that was removed from office may be permanently unavailable.
    const isGone = office.ceremony < from.ceremony;
    const { end, reports } = await reader.round(self && hadSeat ? [...sources, self] : sources, range, {
      f,
      needed: remaining.get(table) ?? n - f,
      // Only for claims is it better to sign nothing than to lack some.
      patience: isUrgent || (table === "claims" && !isGone) ? undefined : patience,
      isUrgent,
      signal,
    });
    if (!isUrgent && end < range.to) await ownTurn();
    const isFew = reports.length < n - f;
    if (isFew) remaining.set(table, reports.length);
    if (table === "certificates" && isFew) this.#lacking.add(from);
    await this.#store(table, reports, f, members.filter(({ isOutdated }) => isOutdated).length > f);
    // So few can confirm nothing, and one of them could go on with short pages for ever.
    if (isFew && reports.length <= f) return range.to;
    const names = [...later, officeName(from)];
    // The committee before a recovery may be dishonest as a whole, so only its direct successor reads it.
    const before = signingStatus.projection.takeoverOf(from)?.before;
    const isRecovery =
      signingStatus.projection.recoveries.has(from.ceremony) && from.ceremony > (before?.ceremony ?? 0n);
    const isLast = isGone || isRecovery || table === "refusals" || (table === "certificates" && isFew);
    if (isLast || isChainWhole(reports, new Set(names), f)) return end;
    if (before === undefined || names.includes(officeName(before))) return end;
    for (let at = range.from; at < end;)
      at = await this.#take(table, { from: at, to: end }, before, names, signal, isUrgent);
    return end;
  }

  /** @param isOutdated whether so many members run a version before 0.3.0 that the others may not confirm a certificate's details */
  async #store(table: Table, reports: readonly Report[], f: number, isOutdated: boolean): Promise<void> {
    const { issued, account, clock, time, periodSeconds } = this.#options;
    const stored = new Set(reports.find(({ name }) => name === account)?.entries);
    const isNew = (entry: Entry): boolean => !stored.has(entry);
    if (table === "claims") {
      // Otherwise a committee that a recovery has replaced could use up the quotas of all future periods.
      const lastPeriod = Math.floor((time + CLOCK_SKEW_SECONDS) / periodSeconds) + 1;
      const claims = confirmed(reports, f).filter((entry) => periodOfClaim(entry) <= lastPeriod);
      failpoint("inheritance.before-write");
      await issued.inherit(claims.filter(isNew));
      if (isOutdated) await issued.listSerials(claims, this.#options);
      this.taken.claims += claims.length;
    } else if (table === "certificates") {
      const certificates = confirmedCertificates(countsOf(reports), f);
      await issued.certificates.store(certificates.filter(isNew));
      const begins = (isOutdated ? null : beginningOf(reports, f)) ?? Infinity;
      this.#begins = Math.min(this.#begins, begins);
      this.taken.certificates += certificates.length;
    } else {
      const latest = seconds(clock) + CLOCK_SKEW_SECONDS;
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

  #committee(office: Office): Earlier {
    const term = officeName(office);
    const known = this.#earlier.get(term);
    if (known !== undefined) return known;
    const { issued, connect, clock, signal } = this.#options;
    const accounts = new Map(
      office.committee.flatMap((member, i) => (member === ZeroAddress ? [] : [[i + 1, member] as const])),
    );
    const own = seatOf(accounts, this.#options.account);
    const peers = connect(accounts, own);
    const common = { peers, term, store: issued.store, clock, signal };
    const members = [...accounts].flatMap(([seat, account]) =>
      seat === own ? [] : new PreviousMember({ ...common, seat, account }),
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
