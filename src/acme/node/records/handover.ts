/**
 * Passes all ACME records (accounts and certificates) from one committee to the next, and to a member that was stopped
 * (docs/protocol/acme.md, section 5). A member serves no account until it has read n - f members of the previous
 * committee, among whom an honest one has each change that t of them stored.
 */
import { setMaxListeners } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { ZeroAddress } from "ethers";

import type { Office } from "../../../ledger/projection.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { type Clock, pause, untilAborted } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { retry } from "../../../base/runtime/retry.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { pollMembers, seatOf } from "../../../committee/node/published.js";
import { type HandoverRequest, RECORD_LIMITS, encodeHandoverPage } from "../../core/records.js";
import { CA_PATH } from "../../../ca/core/paths.js";
import { ACME_FOLDER } from "./folder.js";
import { ReportReader } from "./report-reader.js";
import type { SharingOptions } from "./sharing.js";
import { type Held, ROOM, type AcmeRecordStore } from "./record-store.js";

const MILLISECONDS = {
  /** Extra wait for the remaining members, once n - f have answered. */
  grace: 1_000,
  /** Wait for the previous committee, measured from the handover. Afterwards its members may be gone for good. */
  previous: 3_600_000,
  /** Wait for any other committee. It is extended as long as more than f members keep delivering records. */
  other: 10_000,
  /** How long a request waits for the handover; shorter than the timeout between members. */
  request: 4_000,
  /** Delay before a retry after a disk error. */
  again: 10_000,
  /** Interval between comparisons with the other members, which fetch the changes that this member has missed. */
  compare: 600_000,
} as const;
/** Maximum number of earlier committees to read, if the later ones had not fetched their predecessors' records. */
const COMMITTEES = 3;
/** Maximum number of waits for a committee that was removed from office, whose members may all be slow on purpose. */
const OUSTED_PERIODS = 30;

export interface HandoverOptions extends Pick<SharingOptions, "signingStatus" | "connect"> {
  /** The stores to hand over. Accounts come first, since certificate records refer to them. */
  readonly shelves: readonly AcmeRecordStore[];
  /** Runs after each comparison with the committee in office. */
  readonly afterComparison: () => Promise<void>;
  /** This validator's account address. */
  readonly account: string;
  /** The folder that contains the files of `ACME_FOLDER`. */
  readonly folder: string;
  readonly clock: Clock;
  readonly nowSeconds: () => number;
  readonly log: Logger;
}

export interface Term {
  readonly office: Office;
  /** Start of the term, in seconds since 1970. */
  readonly time: number;
  readonly holdsSeat: boolean;
}

/** A committee to read. */
interface Source {
  readonly from: Office;
  /** Milliseconds for which its members are awaited at first. */
  readonly patience: number;
  /**
   * Whether it or a later committee was removed from office or replaced by the root CA. All its members may be
   * dishonest.
   */
  readonly isOusted: boolean;
}

interface Member {
  readonly reader: ReportReader;
  readonly isInOffice: boolean;
}

/** The result of reading a committee. */
interface Reading {
  /** `hasQuorum`: t members have answered. `isComplete`: n - f have. Both count this validator if it had a seat. */
  readonly hasQuorum: boolean;
  readonly isComplete: boolean;
  /** Whether an honest member among them had all records of earlier committees. */
  readonly hasEarlier: boolean;
}

export class Handover {
  readonly #options: HandoverOptions;
  #known: number | null = null;
  /** Whether the folder is a backup that was not compared with the other members yet. */
  #isRestored = false;
  #stop = new AbortController();
  /** Aborted when the records of earlier committees have been read; undefined from then on. */
  #pending: AbortController | undefined;
  #work: Promise<void> = Promise.resolve();

  constructor(options: HandoverOptions) {
    this.#options = options;
  }

  /** Called when a committee takes office, and at each start. Returns before the records are read. */
  async begin(term: Term): Promise<void> {
    const { folder, clock, log } = this.#options;
    await this.close();
    const stored = await readIfPresent(join(folder, ACME_FOLDER.takenOver), 64);
    this.#isRestored = (await readIfPresent(join(folder, ACME_FOLDER.restored))) !== undefined;
    this.#known = stored === undefined ? null : Number.parseInt(Buffer.from(stored).toString(), 10) || null;
    const isKnown = this.#known === this.#numberOf(term.office);
    if (term.holdsSeat && (!isKnown || this.#isRestored)) this.#pending ??= new AbortController();
    else this.#release();
    // Every waiting request adds a listener to this signal.
    if (this.#pending !== undefined) setMaxListeners(0, this.#pending.signal);
    if (!term.holdsSeat) return;
    const { signal } = (this.#stop = new AbortController());
    const attempt = (): Promise<void> =>
      this.#takeOver(term, signal).catch((error: unknown) => {
        if (!signal.aborted) log.error({ error }, "the handover of ACME records failed");
        throw error;
      });
    this.#work = retry(attempt, { signal, clock, delayAfter: () => MILLISECONDS.again }).catch(() => undefined);
  }

  /**
   * Throws while this member is still fetching the other members' accounts.
   * @throws SwarmkeepError `accounts-pending`
   */
  expectReady(): void {
    if (this.#pending === undefined) return;
    throw new SwarmkeepError("this validator has not read the ACME accounts of the other members yet", {
      kind: "network",
      code: "accounts-pending",
      advice: "Try again in a few seconds.",
    });
  }

  /** Waits briefly for the handover, since few ACME clients retry. @throws as `expectReady` */
  async ready(): Promise<void> {
    if (this.#pending !== undefined) await pause(MILLISECONDS.request, this.#pending.signal, this.#options.clock);
    this.expectReady();
  }

  /**
   * Answers a member in office.
   * @param reader its account
   * @throws SwarmkeepError `statement-unknown`, `not-a-member`
   */
  async answer(
    shelf: AcmeRecordStore,
    { ceremony, digests, after }: HandoverRequest,
    reader: string,
  ): Promise<Uint8Array> {
    const { office, committee } = this.#options.signingStatus;
    // Until this validator has seen the new committee take office, it could store changes that the reader would miss.
    if (office?.ceremony !== BigInt(ceremony) || committee === undefined) {
      throw refused(
        "statement-unknown",
        `ceremony ${ceremony} has not put a committee into office, according to the blocks that this validator has read`,
        "Try again when this member has read further blocks.",
      );
    }
    if (seatOf(committee.accounts, reader) === undefined) {
      throw refused(
        "not-a-member",
        `validator ${reader} is not in office`,
        "Send the request as a member of the committee.",
      );
    }
    const known = this.#vouchedFor;
    const page = await shelf.page(digests, after);
    await shelf.flush();
    return encodeHandoverPage({ ...page, known });
  }

  /** Stops the handover, and resolves once its last write has finished. */
  close(): Promise<void> {
    this.#stop.abort(new Error("another committee took office, or the validator stops"));
    return this.#work;
  }

  /**
   * Returns the term's number. Ceremony and epoch are not unique, since a committee that returns to office reuses them.
   */
  #numberOf(office: Office): number {
    return this.#options.signingStatus.projection.termOf(office);
  }

  /** The last term for which others may rely on this validator to have all earlier records. */
  get #vouchedFor(): number | null {
    return this.#isRestored ? null : this.#known;
  }

  #release(): void {
    this.#pending?.abort();
    this.#pending = undefined;
  }

  /** Fetches earlier committees' records, and then compares with the other members until the term ends. */
  async #takeOver(term: Term, signal: AbortSignal): Promise<void> {
    const { folder, clock, log } = this.#options;
    const number = this.#numberOf(term.office);
    for (;;) {
      const hasEarlier = this.#known === number || (await this.#readEarlier(term, signal));
      // A member that comes late, or has lost its disk, also lacks the changes of this term.
      const own = await this.#read(
        { from: term.office, patience: MILLISECONDS.other, isOusted: false },
        term.office,
        signal,
      );
      if (!hasEarlier && !own.hasEarlier) {
        log.warn("too few members of earlier committees have sent their ACME records; they are asked again later");
      } else if (this.#known !== number) {
        await writeAtomically(join(folder, ACME_FOLDER.takenOver), `${number}\n`);
        this.#known = number;
      }
      if (this.#isRestored) await rm(join(folder, ACME_FOLDER.restored), { force: true });
      this.#isRestored = false;
      signal.throwIfAborted();
      this.#release();
      await untilAborted(this.#options.afterComparison(), signal);
      await clock.sleep(own.hasQuorum ? MILLISECONDS.compare : MILLISECONDS.again, signal);
    }
  }

  /** Fetches the records of earlier committees. @returns whether n - f members of each committee have answered */
  async #readEarlier({ office, time }: Term, signal: AbortSignal): Promise<boolean> {
    const { signingStatus, nowSeconds } = this.#options;
    const { projection } = signingStatus;
    const left = MILLISECONDS.previous - 1000 * (nowSeconds() - time);
    let [next, isOusted, isComplete] = [office, false, true];
    for (let count = 0; count < COMMITTEES; count++) {
      const from = projection.takeoverOf(next)?.before;
      if (from === undefined) break;
      isOusted ||= next.ceremony < from.ceremony || projection.recoveries.has(next.ceremony);
      const patience = Math.max(count === 0 && !isOusted ? left : 0, MILLISECONDS.other);
      const reading = await this.#read({ from, patience, isOusted }, office, signal);
      isComplete &&= reading.isComplete;
      if (reading.hasEarlier) break;
      next = from;
    }
    return isComplete;
  }

  /** Fetches and merges one committee's records. */
  async #read(source: Source, office: Office, signal: AbortSignal): Promise<Reading> {
    const { shelves, account } = this.#options;
    const { from, isOusted } = source;
    const [own, quorum] = [seatOf(accountsOf(from), account), quorumOf(from.committee.length)];
    const reports = await this.#collect(source, office, signal);
    for (const [i, shelf] of shelves.entries()) {
      const itemsOf = ({ reader }: Member): Held[] => reader.items[i] ?? [];
      const staying = new Set(reports.filter(({ isInOffice }) => isInOffice).flatMap(itemsOf));
      shelf.take(reports.map(itemsOf), isOusted ? { f: quorum.f, t: Infinity, staying } : quorum);
      await shelf.flush();
    }
    const known = [...reports.map(({ reader }) => reader.known), ...(own === undefined ? [] : [this.#vouchedFor])];
    return {
      hasQuorum: known.length >= quorum.t,
      isComplete: known.length >= quorum.a,
      hasEarlier: known.filter((number) => number !== null && number >= this.#numberOf(from)).length > quorum.f,
    };
  }

  /** Returns the other members of a committee whose records were read completely. */
  async #collect({ from, patience, isOusted }: Source, office: Office, signal: AbortSignal): Promise<Member[]> {
    const { shelves, account, connect, clock, signingStatus } = this.#options;
    const accounts = accountsOf(from);
    const [own, { f, t, a }] = [seatOf(accounts, account), quorumOf(from.committee.length)];
    const ceremony = Number(office.ceremony);
    const questions = await Promise.all(
      shelves.map(async (shelf) => ({
        shelf,
        ceremony,
        digests: await shelf.digests(),
        verified: new Map<string, Held>(),
      })),
    );
    // Allow a margin, since deactivations and key rollovers may exceed a fleet's storage limit.
    const maximumBytes = () => 4 * signingStatus.projection.fleets.size * ROOM.fleet.bytes;
    const peers = connect(accounts, own);
    const limits = { maximumAnswerBytes: RECORD_LIMITS.messageBytes };
    const members = peers.seats.map((seat) => ({
      reader: new ReportReader(questions, maximumBytes, (body, stop) =>
        peers.post(seat, CA_PATH.acmeRecords, body, stop, limits),
      ),
      isInOffice: office.committee.includes(accounts.get(seat) as string),
    }));
    const ask = async (seat: number, stop: AbortSignal): Promise<Member> => {
      const member = members[peers.seats.indexOf(seat)] as Member;
      await member.reader.read(stop);
      return member;
    };
    const self = own === undefined ? 0 : 1;
    // Wait for all members of an ousted committee, since the last may be the only honest one. A restored member does
    // not count itself, since it may have lost records that it had acknowledged.
    const needed = isOusted ? members.length : a - (this.#isRestored && from === office ? 0 : self);
    const least = from === office && this.#pending !== undefined ? t - self : 0;
    const poll = { seats: peers.seats, ask, needed, graceMilliseconds: MILLISECONDS.grace, clock, signal };
    try {
      for (let period = 1; ; period++) {
        const before = members.map(({ reader }) => reader.progress);
        const done = await pollMembers({ ...poll, patienceMilliseconds: period === 1 ? patience : MILLISECONDS.other });
        const moved = members.filter(({ reader }, i) => reader.progress !== before[i]);
        const isArriving =
          moved.some((one) => !done.includes(one)) && (isOusted ? period < OUSTED_PERIODS : moved.length > f);
        if (done.length >= Math.min(needed, members.length) || (done.length >= least && !isArriving)) return [...done];
      }
    } finally {
      peers.close();
    }
  }
}

function accountsOf({ committee }: Office): Map<number, string> {
  return new Map(committee.flatMap((one, i) => (one === ZeroAddress ? [] : [[i + 1, one] as const])));
}
