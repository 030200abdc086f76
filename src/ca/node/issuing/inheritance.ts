/**
 * Handover of records of issued certificates (docs/protocol.md, section 13.5). A new committee signs nothing for a
 * period for which the previous one could sign until it knows the issued serials: each member asks all previous
 * members, who answer once they have left office, and takes over the records that more than f of them report.
 */
import { ZeroAddress } from "ethers";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { malformed } from "../../../base/encoding/refusal.js";
import type { Office } from "../../../base/ledger/projection.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type SerialsReport,
  type IssuedRecord,
  MAXIMUM_SERIALS,
  MAXIMUM_SERIALS_BYTES,
  MAXIMUM_REPORTED,
  decodeSerialsAnswer,
  decodeSerialsRequest,
  encodeSerialsAnswer,
  encodeSerialsRequest,
  inheritedSerials,
  isChainWhole,
} from "../../core/issued-serials.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Logger } from "../../../base/runtime/log.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import {
  type MemberChannel,
  type Peers,
  type SigningStatus,
  officeName,
  pollMembers,
  registeredPeers,
  seatOf,
} from "../../../committee/node/published.js";
import type { IssuedBook } from "./issued-book.js";

/** Milliseconds that remaining members have to answer once n - f have. */
const GRACE_MILLISECONDS = 4_000;
const RETRY = 200;

export interface InheritanceOptions {
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedBook;
  readonly channel: MemberChannel;
  /** Account of this member. */
  readonly account: string;
  /** File with the name of the last committee term before which all records are known. */
  readonly path: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The previous committee term. */
interface Before {
  readonly office: Office;
  /** Whether another process signed for this validator then, so that its own records are incomplete. */
  readonly isDisputed: boolean;
}

interface Pending {
  readonly office: Office;
  /** Last period for which the previous committee can have signed. */
  readonly lastPeriod: number;
  readonly stop: AbortController;
}

/** A report that another validator reads in pages: records deleted in the meantime must not shift later pages. */
interface Reading extends SerialsReport {
  readonly ceremony: number;
}

/** Reports that are read at the same time; the oldest is dropped first. */
const MAXIMUM_READINGS = 64;

export class Inheritance {
  readonly #options: InheritanceOptions;
  /** By the reader's account, the oldest first. */
  readonly #readings = new BoundedMap<string, Reading>(MAXIMUM_READINGS);
  #pending: Pending | undefined;
  /** Name of the committee term at whose beginning this validator knew all earlier records. */
  #known: string | undefined;
  /** Whether records are missing because another process signed for this validator. */
  #isDisputed = false;

  constructor(options: InheritanceOptions) {
    this.#options = options;
  }

  /**
   * Called when a committee takes office.
   * @param time of the block in which it did, in seconds
   * @param holdsSeat whether this validator is in it
   */
  async begin(office: Office, before: Before | undefined, time: number, holdsSeat: boolean): Promise<void> {
    this.close();
    const { path, signingStatus } = this.#options;
    const { parameters } = signingStatus.projection.genesis ?? {};
    const done = await lastDone(path);
    this.#known = done;
    this.#isDisputed = before?.isDisputed === true;
    if (done === officeName(office) || !holdsSeat || parameters === undefined) return;
    if (before === undefined) {
      await this.#write(office);
      return;
    }
    const lastPeriod = Math.floor((time + CLOCK_SKEW_SECONDS) / Number(parameters.certificatePeriodSeconds));
    const pending = { office, lastPeriod, stop: new AbortController() };
    this.#pending = pending;
    const patience = 1000 * Number(parameters.phaseSeconds);
    this.#inherit(pending, before, patience).catch((error: unknown) => {
      if (!pending.stop.signal.aborted) this.#options.log.error({ error }, "counters were not taken over");
    });
  }

  /** @throws SwarmkeepError `counters-pending` while earlier records of this period are not known */
  expectKnown(period: number): void {
    if (this.#pending === undefined || period > this.#pending.lastPeriod) return;
    throw new SwarmkeepError("this validator does not know yet which certificates the previous committee signed", {
      kind: "network",
      code: "counters-pending",
      advice: "Try again in a few seconds.",
      details: { period },
    });
  }

  /**
   * Answers a validator that takes over records.
   * @param reader its account
   * @throws SwarmkeepError `statement-unknown` until this validator has read of the new committee; `place-in-doubt` if its own records are
   * incomplete; `report-over` for a later page without the first one
   */
  answer(body: Uint8Array, reader: string): Uint8Array {
    const request = decodeSerialsRequest(body);
    const { signingStatus, issued } = this.#options;
    const { office } = signingStatus.projection;
    const isFollowed = signingStatus.committee?.epoch === Number(office?.epoch);
    // The records of an old folder are incomplete.
    signingStatus.expectPlace();
    if (office?.ceremony !== BigInt(request.ceremony) || !isFollowed) throw unknownYet(request.ceremony);
    if (this.#isDisputed) throw notWhole();
    const { ceremony, offset } = request;
    const first = { ceremony, records: issued.records, known: this.#known ?? null };
    const reading = offset === 0 ? first : this.#readings.get(reader);
    if (reading?.ceremony !== ceremony) throw reportOver(offset);
    const records = reading.records.slice(offset, offset + MAXIMUM_SERIALS);
    const next = records.length < MAXIMUM_SERIALS ? null : offset + records.length;
    this.#readings.delete(reader);
    if (next !== null) this.#readings.set(reader, reading);
    return encodeSerialsAnswer({ records, next, known: reading.known });
  }

  close(): void {
    this.#readings.clear();
    this.#pending?.stop.abort(new Error("another committee took office, or the validator stops"));
    this.#pending = undefined;
  }

  /**
   * Takes over records from the previous committee, and if too few of its members had all, from earlier ones: a member
   * that returned too late to take over records in its own term has signed nothing that others could have, and reports
   * that.
   */
  async #inherit(pending: Pending, before: Before, patience: number): Promise<void> {
    const { issued, signingStatus, clock, log } = this.#options;
    const { office, stop } = pending;
    // Its own records count as its report, unless another process signed for it, which it may have to find out first.
    while (signingStatus.doubts() !== undefined && !signingStatus.isDisputed) await clock.sleep(RETRY, stop.signal);
    const isOwnWhole = !before.isDisputed && !signingStatus.isDisputed;
    const names = new Set([officeName(office)]);
    let [reports, serials] = [0, 0];
    for (let from: Office | undefined = before.office; from !== undefined && !names.has(officeName(from));) {
      names.add(officeName(from));
      // The members of a committee that was removed from office may be permanently unavailable.
      const isGone = office.ceremony < from.ceremony;
      const told = await this.#reportsOf(from, pending, isOwnWhole, isGone ? patience : undefined);
      const { f } = quorumOf(from.committee.length);
      const records = inheritedSerials(
        told.map(({ records: all }) => all),
        f,
      );
      failpoint("inheritance.before-write");
      await issued.inherit(records);
      [reports, serials] = [reports + told.length, serials + records.length];
      if (isGone || isChainWhole(told, names, f)) break;
      from = signingStatus.projection.takeoverOf(from)?.before;
    }
    await this.#write(office);
    failpoint("inheritance.after-write");
    stop.signal.throwIfAborted();
    this.#pending = undefined;
    log.info({ reports, slots: serials, offices: names.size - 1 }, "counters taken over");
  }

  async #write(office: Office): Promise<void> {
    await writeAtomically(this.#options.path, `${officeName(office)}\n`);
    this.#known = officeName(office);
  }

  /** Returns the reports of n - f members of a committee including this one; of fewer after `patience`, if given. */
  async #reportsOf(
    from: Office,
    { office, stop }: Pending,
    isOwnWhole: boolean,
    patience: number | undefined,
  ): Promise<readonly SerialsReport[]> {
    const { issued, account, signingStatus, clock, channel } = this.#options;
    const accounts = new Map(
      from.committee.flatMap((member, i) => (member === ZeroAddress ? [] : [[i + 1, member] as const])),
    );
    const own = seatOf(accounts, account);
    const counts = own !== undefined && isOwnWhole;
    const { n, f } = quorumOf(from.committee.length);
    const peers = registeredPeers(signingStatus.projection, accounts, own, channel);
    try {
      // A member is unavailable, or still in office according to the blocks that it has read, until it answers.
      const reports = await pollMembers({
        seats: peers.seats,
        ask: (seat, signal) => this.#report(peers, seat, Number(office.ceremony), signal),
        needed: n - f - (counts ? 1 : 0),
        graceMilliseconds: GRACE_MILLISECONDS,
        ...(patience === undefined ? {} : { patienceMilliseconds: patience }),
        clock,
        signal: stop.signal,
      });
      if (!counts) return reports;
      return [...reports, { records: issued.records, known: this.#known ?? null }];
    } finally {
      peers.close();
    }
  }

  async #report(peers: Peers, seat: number, ceremony: number, signal: AbortSignal): Promise<SerialsReport> {
    const records: IssuedRecord[] = [];
    let known: string | null = null;
    for (let offset: number | null = 0; offset !== null;) {
      const from: number = offset;
      const body = encodeSerialsRequest({ ceremony, offset: from });
      const answer = decodeSerialsAnswer(
        await peers.post(seat, CA_PATH.counters, body, signal, { maximumAnswerBytes: MAXIMUM_SERIALS_BYTES }),
      );
      for (const record of answer.records) records.push(record);
      ({ next: offset, known } = answer);
      const goesOn = offset === null || (answer.records.length === MAXIMUM_SERIALS && offset === records.length);
      if (!goesOn) throw malformed("countersAnswer.next", `is ${offset} after ${records.length} records`);
      if (records.length > MAXIMUM_REPORTED) throw malformed("countersAnswer.records", `are ${records.length} by now`);
    }
    return { records, known };
  }
}

function reportOver(offset: number): SwarmkeepError {
  return new SwarmkeepError(`no report is being read whose next record is ${offset}`, {
    kind: "refused",
    code: "report-over",
    advice: "Read the report again from its beginning.",
    details: { offset },
  });
}

function notWhole(): SwarmkeepError {
  return new SwarmkeepError("another process signed in this validator's place, so that its records are incomplete", {
    kind: "refused",
    code: "place-in-doubt",
    advice: "Use the reports of the other members.",
  });
}

function unknownYet(ceremony: number): SwarmkeepError {
  return new SwarmkeepError(
    `ceremony ${ceremony} has not put a committee into office, according to the blocks that this validator has read`,
    {
      kind: "refused",
      code: "statement-unknown",
      advice: "Try again when this member has read further blocks.",
      details: { ceremony },
    },
  );
}

/** Reads the name of the last committee term before which all records are known. */
async function lastDone(path: string): Promise<string | undefined> {
  const bytes = await readIfPresent(path, 4_096);
  return bytes === undefined ? undefined : Buffer.from(bytes).toString("utf8").trim();
}
