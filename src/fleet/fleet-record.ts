/**
 * A registrar's view of the certificates and refusals of one fleet (docs/protocol/committee.md, section 2.7). Each
 * answer is merged from the records of at least n - f members of the committee in office.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../base/encoding/hex.js";
import type { Account } from "../ledger/account.js";
import { RemoteError } from "../base/net/error-body.js";
import { type Clock, pause, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { retry } from "../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { type Validators, askPatiently, openValidators } from "../ca/client/swarm-signature.js";
import type { CommitteeMember } from "../ca/core/committee-list.js";
import { CA_PATH } from "../ca/core/paths.js";
import { type Clone, cloneIn } from "../ca/record/clones.js";
import type { RevocationNote } from "../ca/record/notes.js";
import { END_OF_INDEXES, byDevice, deviceOf, isMark, timeOf } from "../ca/record/entries.js";
import { RecordReader, type RecordSource, type Round, beginningOf } from "../ca/record/merging.js";
import {
  type DeviceRange,
  LAST_SHOWN,
  MAXIMUM_PAGE_BYTES,
  type RecordQuery,
  decodeRecordPage,
  encodeRecordQuery,
  tableOf,
} from "../ca/record/pages.js";
import {
  type DeviceRefusal,
  type IssuedCertificate,
  type SplitSerial,
  certificatesIn,
  disputedTimes,
  refusalsIn,
  revocationNotesIn,
  splitSerialsIn,
} from "./record-merging.js";
import { type AccessSigner, accessSigner } from "./record-access.js";
import { agreedByMoreThan } from "../base/statements/quorum.js";

export type { DeviceRefusal, IssuedCertificate } from "./record-merging.js";

/** Milliseconds for which a query is repeated while the committee changes. */
const HANDOVER_MILLISECONDS = 30_000;
const TRANSIENT_ERRORS = new Set(["record-pending", "not-in-office"]);
/**
 * How far each pass of `follow` overlaps the previous one, in seconds. A new entry's timestamp may be this far in the
 * past, because of the signers' clock skew, ours, and the signing time.
 */
export const OVERLAP_SECONDS = 2 * CLOCK_SKEW_SECONDS + 30;
const WHOLE_FLEET: DeviceRange = { from: 0, to: END_OF_INDEXES };

export interface FleetRecordOptions {
  readonly ledger: MeshLedger;
  /** The fleet's registrar. */
  readonly wallet: Account;
  readonly fleetId: number;
  readonly clock?: Clock;
  /** Returns the committee in office; called again after a rotation. */
  readonly connect?: () => Promise<Validators>;
}

export interface MissingMember {
  readonly account: string;
  readonly problem: string;
}

export interface RecordAnswer<Item> {
  /** Sorted by device and then by time, newest last. */
  readonly items: readonly Item[];
  /** The members that did not answer, at most f. If f are missing, one more that lies could hide a certificate. */
  readonly missing: readonly MissingMember[];
  /** Time since which certificates have been recorded: 0 unless the mesh was founded before 0.3.0. */
  readonly begins: number;
}

/** The items of the devices in a range. Ranges of successive pages have no gaps. */
export interface RecordPart<Item> extends RecordAnswer<Item>, DeviceRange {
  /**
   * Set by `lastCertificates`: the devices whose newest certificate too few members report to confirm that it was
   * issued.
   */
  readonly doubtful?: readonly number[];
  /** Set by `lastCertificates` if it finds any: the result of `clonesIn` for the certificates that it leaves out too. */
  readonly clones?: ReadonlyMap<number, Clone>;
  /** Set by `lastCertificates` if it finds any: the re-enrolments, also among the certificates that it leaves out. */
  readonly reenrolments?: readonly IssuedCertificate[];
  /** Set by `certificates` if it finds any. */
  readonly splitSerials?: readonly SplitSerial[];
}

/** The certificates of a range, with the rest of what an audit needs. */
export interface HistoryPart extends RecordPart<IssuedCertificate> {
  readonly revocations: readonly RevocationNote[];
  /** The result of `disputedTimes`. */
  readonly disputed: readonly number[];
}

export interface RecordFilter extends Partial<DeviceRange> {
  /** Earliest time, seconds since 1970. */
  readonly since?: number;
  readonly signal?: AbortSignal;
}

export type RecordEvent =
  ({ readonly type: "certificate" } & IssuedCertificate) | ({ readonly type: "refusal" } & DeviceRefusal);

export interface FollowOptions {
  /** Earliest time, by default now. To resume, pass the time of the last event less 150 s, and drop known serials. */
  readonly since?: number;
  readonly signal: AbortSignal;
  readonly everyMilliseconds?: number;
  /** Called when the members cannot be read for now; the stream then tries again, and loses nothing. */
  readonly onProblem?: (error: SwarmkeepError) => void;
}

interface Read extends Round, DeviceRange {
  readonly n: number;
  readonly f: number;
  /** Number of reports that confirm a certificate. */
  readonly t: number;
}

/** Methods throw SwarmkeepError `not-registrar`, `not-of-fleet`, `record-unavailable`, `no-committee`. */
export class FleetRecord {
  readonly #options: FleetRecordOptions;
  readonly #clock: Clock;
  readonly #reader: RecordReader;
  readonly #accessAt: AccessSigner;
  #validators: Promise<Validators> | undefined;

  constructor(options: FleetRecordOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#reader = new RecordReader(this.#clock);
    this.#accessAt = accessSigner(options, this.#clock);
  }

  /** Returns a device's retained certificates. Its most recent certificates are included regardless of age. */
  certificatesOf(index: number): Promise<RecordAnswer<IssuedCertificate>> {
    return whole(this.certificates({ from: index, to: index + 1 }));
  }

  refusalsOf(index: number): Promise<RecordAnswer<DeviceRefusal>> {
    return whole(this.refusals({ from: index, to: index + 1 }));
  }

  /**
   * Returns the fleet's certificate with a serial, which takes a pass over the fleet's record at each member.
   * @param serial up to 32 hexadecimal digits, with or without colons and leading zeros
   */
  async certificateWith(serial: string): Promise<IssuedCertificate | undefined> {
    const given = serial.replace(/^0x|[:\s]/gi, "").replace(/^0+/, "");
    if (!/^[0-9a-f]{1,32}$/i.test(given)) return undefined;
    const query = { view: "certificates", serial: hexToBytes(given.padStart(32, "0")) } as const;
    for await (const { reports, f, t } of this.#rounds(query, {})) {
      const found = certificatesIn(reports, f, t).at(-1);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  async *certificates(filter: RecordFilter = {}): AsyncGenerator<RecordPart<IssuedCertificate>> {
    for await (const read of this.#rounds({ view: "certificates" }, filter)) {
      const items = certificatesIn(read.reports, read.f, read.t);
      const splitSerials = splitSerialsIn(read.reports, read.f, items);
      yield { ...partOf(read, items), ...(splitSerials.length > 0 && { splitSerials }) };
    }
  }

  async *history(filter: RecordFilter = {}): AsyncGenerator<HistoryPart> {
    for await (const read of this.#rounds({ view: "certificates" }, filter)) {
      const { reports, f, t, n } = read;
      yield {
        ...partOf(read, certificatesIn(reports, f, t)),
        revocations: revocationNotesIn(reports, f),
        disputed: disputedTimes(reports, f, n - reports.length),
      };
    }
  }

  /**
   * Yields each device's newest confirmed certificate, however old, or else its newest unconfirmed one. A device that
   * is not listed never had a certificate.
   */
  async *lastCertificates(filter: Omit<RecordFilter, "since"> = {}): AsyncGenerator<RecordPart<IssuedCertificate>> {
    for await (const read of this.#rounds({ view: "last" }, filter)) {
      const last = newestOf(partOf(read, certificatesIn(read.reports, read.f, read.t)));
      if (!mayHideNewer(read, last.items)) yield last;
      else {
        const all = this.certificates({ ...filter, from: read.from, to: read.to });
        for await (const part of all) yield newestOf(part);
      }
    }
  }

  async *refusals(filter: RecordFilter = {}): AsyncGenerator<RecordPart<DeviceRefusal>> {
    for await (const read of this.#rounds({ view: "refusals" }, filter)) {
      yield partOf(read, refusalsIn(read.reports, read.f, seconds(this.#clock) + CLOCK_SKEW_SECONDS));
    }
  }

  /** Streams certificates and refusals, each exactly once and across rotations, until the signal is aborted. */
  async *follow(options: FollowOptions): AsyncGenerator<RecordEvent> {
    const { signal, everyMilliseconds = 2_000, onProblem } = options;
    let { since = seconds(this.#clock) } = options;
    /** Timestamps of events that were yielded and that the next pass may return again, to drop duplicates. */
    const seen = new Map<string, number>();
    /** A pass that failed continues with its next page, so that earlier events need not be remembered. */
    let pass: { readonly next: number; readonly from: Record<RecordEvent["type"], number> } | undefined;
    let wasServed = false;
    while (!signal.aborted) {
      pass ??= {
        next: Math.max(since, seconds(this.#clock) - OVERLAP_SECONDS),
        from: { certificate: 0, refusal: 0 },
      };
      try {
        for (const type of ["certificate", "refusal"] as const) {
          const filter = { since, from: pass.from[type], signal };
          for await (const { items, to } of type === "refusal" ? this.refusals(filter) : this.certificates(filter)) {
            wasServed = true;
            for (const { name, time, item } of [...items].map(identified).sort((a, b) => a.time - b.time)) {
              if (seen.has(name)) continue;
              if (time >= pass.next) seen.set(name, time);
              yield { type, ...item } as RecordEvent;
            }
            pass.from[type] = to;
          }
        }
        [since, pass] = [pass.next, undefined];
        for (const [name, time] of seen) if (time < since) seen.delete(name);
      } catch (error) {
        if (signal.aborted) return;
        // Once members have accepted this clock, a difference is a jump, as after a suspension during a request.
        const isPassing = (one: SwarmkeepError): boolean =>
          one.kind === "network" || (wasServed && one.code === "clock-skew");
        if (!(error instanceof SwarmkeepError) || !isPassing(error)) throw error;
        onProblem?.(error);
      }
      await pause(everyMilliseconds, signal, this.#clock);
    }
  }

  close(): void {
    this.#validators?.then((validators) => validators.close()).catch(() => undefined);
    this.#validators = undefined;
  }

  async *#rounds(
    { view, serial = null }: Pick<RecordQuery, "view"> & Partial<Pick<RecordQuery, "serial">>,
    { from = WHOLE_FLEET.from, to = WHOLE_FLEET.to, since = 0, signal = new AbortController().signal }: RecordFilter,
  ): AsyncGenerator<Read> {
    for (let at = from; at < to;) {
      const query = { view, serial, since: Math.max(0, Math.floor(since)), from: at, to };
      const read = await retry(() => this.#round(query, signal), {
        milliseconds: HANDOVER_MILLISECONDS,
        delayAfter: (error, failed) => {
          if (!(error instanceof SwarmkeepError) || error.code !== "record-unavailable") return undefined;
          // Retry at once the first time: the members that did not answer may have left the committee.
          return failed === 1 ? 0 : error.details["isPassing"] === true ? 1_000 : undefined;
        },
        clock: this.#clock,
        signal,
      });
      yield read;
      at = read.to;
    }
  }

  async #round(query: RecordQuery, signal: AbortSignal): Promise<Read> {
    const { ledger, connect = () => openValidators(ledger) } = this.#options;
    const opening = (this.#validators ??= connect());
    const reopen = (): void => void (this.#validators === opening && this.close());
    const validators = await opening.catch((error: unknown) => {
      reopen();
      throw error;
    });
    const { n, t, f } = validators.quorum;
    const reachable = validators.members.filter(({ endpoint }) => endpoint !== "");
    const sources = reachable.map((member) => this.#source(validators, member, query));
    const round = await this.#reader.round(sources, query, { f, needed: n - f, signal });
    const errors = [...round.missing.values()];
    const isEnough = round.reports.length >= n - f;
    if (!isEnough || errors.some((error) => codeOf(error) === "not-in-office")) reopen();
    if (!isEnough) throw tooFew(round, n, f);
    return { ...round, from: query.from, to: round.end, n, f, t };
  }

  #source(validators: Validators, member: CommitteeMember, query: RecordQuery): RecordSource {
    return {
      name: toHex0x(member.account),
      read: async (range, signal) => {
        const body = encodeRecordQuery({ ...query, ...range, ...(await this.#accessAt(member.account)) });
        const request = { method: "POST", path: CA_PATH.issued, body, maximumAnswerBytes: MAXIMUM_PAGE_BYTES } as const;
        const answer = await askPatiently(() => validators.client(member).request({ ...request, signal }), signal);
        return decodeRecordPage(answer.body, tableOf(query.view), range);
      },
    };
  }
}

function newestOf({ items, ...part }: RecordPart<IssuedCertificate>): RecordPart<IssuedCertificate> {
  const newest = new Map<number, IssuedCertificate>();
  for (const one of items) {
    const earlier = newest.get(one.index);
    if (!one.isUnconfirmed || earlier === undefined || earlier.isUnconfirmed) newest.set(one.index, one);
  }
  const doubtful = items.filter((one, i) => one.isUnconfirmed && items[i + 1]?.index !== one.index);
  const clones = clonesIn(items);
  const found = { doubtful: doubtful.map(({ index }) => index), ...(clones.size > 0 && { clones }) };
  const reenrolments = items.filter(({ isReenrolment }) => isReenrolment);
  return { ...part, items: [...newest.values()], ...found, ...(reenrolments.length > 0 && { reenrolments }) };
}

/** Returns the devices of which two keys have renewed side by side. @param items by device and then by time */
export function clonesIn(items: readonly IssuedCertificate[]): Map<number, Clone> {
  const clones = new Map<number, Clone>();
  let first = 0;
  for (const [i, { index }] of items.entries()) {
    if (items[i + 1]?.index === index) continue;
    const clone = cloneIn(items.slice(first, i + 1));
    if (clone !== undefined) clones.set(index, clone);
    first = i + 1;
  }
  return clones;
}

function identified(item: IssuedCertificate | DeviceRefusal) {
  return "serial" in item
    ? { name: `${item.serial} ${item.key}`, time: item.notBefore, item }
    : { name: `${item.index} ${item.isProven} ${item.code} ${item.time}`, time: item.time, item };
}

/**
 * Returns whether a member's answer may omit a certificate that is newer than the one in `items`. A member shows only a
 * device's last `LAST_SHOWN` entries, so later unconfirmed attempts can push a real certificate out.
 */
function mayHideNewer({ reports }: Read, items: readonly IssuedCertificate[]): boolean {
  const newest = new Map(items.filter((item) => !item.isUnconfirmed).map((item) => [item.index, item]));
  return reports.some(({ entries }) =>
    byDevice(entries).some((shown) => {
      const certificates = shown.filter((entry) => !isMark(entry));
      const [oldest] = certificates;
      if (oldest === undefined || certificates.length < LAST_SHOWN) return false;
      return timeOf(oldest) > (newest.get(deviceOf(oldest))?.notBefore ?? -1);
    }),
  );
}

const codeOf = (error: unknown): string | undefined => (error instanceof RemoteError ? error.code : undefined);

function missingIn({ missing }: Round): MissingMember[] {
  return [...missing].map(([account, error]) => {
    const problem = error instanceof Error ? error.message : "it did not answer in time";
    return { account, problem };
  });
}

function partOf<Item>(read: Read, items: readonly Item[]): RecordPart<Item> {
  const { from, to, reports, f } = read;
  return { from, to, items, missing: missingIn(read), begins: beginningOf(reports, f) ?? 0 };
}

async function whole<Item>(parts: AsyncIterable<RecordPart<Item>>): Promise<RecordAnswer<Item>> {
  let answer: RecordAnswer<Item> = { items: [], missing: [], begins: 0 };
  for await (const { items, missing, begins } of parts) answer = { items: answer.items.concat(items), missing, begins };
  return answer;
}

function tooFew(round: Round, n: number, f: number): SwarmkeepError {
  const [errors, missing] = [[...round.missing.values()], missingIn(round)];
  const agreedCodes = agreedByMoreThan(f, errors.map(codeOf));
  const refusal = errors.find(
    (error): error is RemoteError =>
      error instanceof RemoteError &&
      error.status < 429 &&
      !TRANSIENT_ERRORS.has(error.code) &&
      agreedCodes.includes(codeOf(error)),
  );
  if (refusal !== undefined) return refusal;
  const problems = [...new Set(missing.map(({ problem }) => problem))].join("; ");
  return new SwarmkeepError(
    `${round.reports.length} of the ${n - f} required validators showed their record: ${problems}`,
    {
      kind: "network",
      code: "record-unavailable",
      advice: "Try again when more validators are running, or have taken over the record after a rotation.",
      details: { isPassing: errors.some((error) => TRANSIENT_ERRORS.has(codeOf(error) ?? "")) },
    },
  );
}
