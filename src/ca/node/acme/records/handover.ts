/**
 * Passes all records from one committee to the next, and to a member that was stopped (docs/protocol.md, section 23.5). A member serves no
 * account until it has read n - f members of the previous committee, among whom an honest one has each change that t of them stored.
 */
import { setMaxListeners } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { ZeroAddress } from "ethers";

import { malformed } from "../../../../base/encoding/refusal.js";
import type { Office } from "../../../../base/ledger/projection.js";
import { readIfPresent, writeAtomically } from "../../../../base/runtime/atomic-file.js";
import { type Clock, pause } from "../../../../base/runtime/clock.js";
import type { Logger } from "../../../../base/runtime/log.js";
import { retry } from "../../../../base/runtime/retry.js";
import { SwarmkeepError, refused } from "../../../../base/statements/errors.js";
import { quorumOf } from "../../../../base/statements/quorum.js";
import { pollMembers, seatOf } from "../../../../committee/node/published.js";
import {
  type HandoverRequest,
  RECORD_LIMITS,
  decodeHandoverPage,
  encodeHandoverPage,
  encodeHandoverRequest,
} from "../../../core/acme/records.js";
import { CA_PATH } from "../../../core/paths.js";
import { isRefusal } from "../../issuing/collecting.js";
import { ACME_FOLDER } from "./folder.js";
import type { SharingOptions } from "./sharing.js";
import { type Held, ROOM, type Shelf } from "./shelf.js";

const MILLISECONDS = {
  /** For the remaining members, once n - f have answered. */
  grace: 1_000,
  /** For the previous committee, from the handover on. Afterwards its members may be gone for good. */
  previous: 3_600_000,
  /** For any other committee. */
  other: 10_000,
  /** For which a request waits for the handover; less than members wait for one another. */
  request: 4_000,
  /** Before another attempt, after the disk has failed. */
  again: 10_000,
  /** Between comparisons with the other members, which bring the changes that this member has missed. */
  compare: 600_000,
} as const;
/** Committees that are read, if too few members of the later ones had taken over their predecessors' records. */
const COMMITTEES = 3;

export interface HandoverOptions extends Pick<SharingOptions, "signingStatus" | "connect"> {
  /** Accounts first: the records of certificates refer to them. */
  readonly shelves: readonly Shelf[];
  /** Of this validator. */
  readonly account: string;
  /** Has the files of `ACME_FOLDER`. */
  readonly folder: string;
  readonly clock: Clock;
  readonly nowSeconds: () => number;
  readonly log: Logger;
}

export interface Term {
  readonly office: Office;
  /** At which it began, in seconds. */
  readonly time: number;
  readonly holdsSeat: boolean;
}

interface Report {
  readonly items: readonly (readonly Held[])[];
  readonly known: number | null;
}

/** The result of reading a committee. */
interface Reading {
  /** Whether t members have answered, and whether n - f have. Both count this one, if it had a seat. */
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
    // Every request that waits listens to it.
    if (this.#pending !== undefined) setMaxListeners(0, this.#pending.signal);
    if (!term.holdsSeat) return;
    const { signal } = (this.#stop = new AbortController());
    const attempt = (): Promise<void> =>
      this.#takeOver(term, signal).catch((error: unknown) => {
        if (!signal.aborted) log.error({ error }, "records of ACME were not taken over");
        throw error;
      });
    this.#work = retry(attempt, { signal, clock, delayAfter: () => MILLISECONDS.again }).catch(() => undefined);
  }

  /** @throws SwarmkeepError `accounts-pending` */
  expectReady(): void {
    if (this.#pending === undefined) return;
    throw new SwarmkeepError("this validator has not read the ACME accounts of the other members yet", {
      kind: "network",
      code: "accounts-pending",
      advice: "Try again in a few seconds.",
    });
  }

  /** Waits a moment, since few clients repeat a request. @throws as `expectReady` */
  async ready(): Promise<void> {
    if (this.#pending !== undefined) await pause(MILLISECONDS.request, this.#pending.signal, this.#options.clock);
    this.expectReady();
  }

  /** Answers a member in office. @param reader its account @throws SwarmkeepError `statement-unknown`, `not-a-member` */
  async answer(shelf: Shelf, { ceremony, digests, after }: HandoverRequest, reader: string): Promise<Uint8Array> {
    const { office, committee } = this.#options.signingStatus;
    // Until then this validator could store changes that the reader would miss.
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
    const page = shelf.page(digests, after);
    await shelf.flush();
    return encodeHandoverPage({ ...page, known: this.#vouchedFor });
  }

  /** Resolves when nothing more is written. */
  close(): Promise<void> {
    this.#stop.abort(new Error("another committee took office, or the validator stops"));
    return this.#work;
  }

  /** Counts terms, since a committee that returns to office has its earlier ceremony and epoch. */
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

  /** Runs until the term ends. */
  async #takeOver(term: Term, signal: AbortSignal): Promise<void> {
    const { folder, clock, log } = this.#options;
    const number = this.#numberOf(term.office);
    for (;;) {
      const hasEarlier = this.#known === number || (await this.#readEarlier(term, signal));
      // A member that comes late, or has lost its disk, also lacks the changes of this term.
      let own: Reading;
      do own = await this.#read(term.office, term.office, MILLISECONDS.other, signal);
      while (!own.hasQuorum && this.#pending !== undefined);
      if (!hasEarlier && !own.hasEarlier) {
        log.warn("too few earlier members have given their records of ACME; they are asked again later");
      } else if (this.#known !== number) {
        await writeAtomically(join(folder, ACME_FOLDER.takenOver), `${number}\n`);
        this.#known = number;
      }
      if (this.#isRestored) await rm(join(folder, ACME_FOLDER.restored), { force: true });
      this.#isRestored = false;
      signal.throwIfAborted();
      this.#release();
      await clock.sleep(own.hasQuorum ? MILLISECONDS.compare : MILLISECONDS.again, signal);
    }
  }

  /** Takes the records of earlier committees. @returns whether n - f members of each one have answered */
  async #readEarlier({ office, time }: Term, signal: AbortSignal): Promise<boolean> {
    const { signingStatus, nowSeconds } = this.#options;
    const { projection } = signingStatus;
    let from = projection.takeoverOf(office)?.before;
    // The members of a committee that was removed from office, or replaced by the root CA, may be gone.
    const isGone = office.ceremony < (from?.ceremony ?? 0n) || projection.recoveries.has(office.ceremony);
    const left = isGone ? 0 : MILLISECONDS.previous - 1000 * (nowSeconds() - time);
    let isComplete = true;
    for (let count = 0; from !== undefined && count < COMMITTEES; count++) {
      const reading = await this.#read(from, office, Math.max(count === 0 ? left : 0, MILLISECONDS.other), signal);
      isComplete &&= reading.isComplete;
      if (reading.hasEarlier) break;
      from = projection.takeoverOf(from)?.before;
    }
    return isComplete;
  }

  /** Takes the records of a committee. */
  async #read(from: Office, office: Office, patience: number, signal: AbortSignal): Promise<Reading> {
    const { shelves, account, connect, clock } = this.#options;
    const accounts = new Map(from.committee.flatMap((one, i) => (one === ZeroAddress ? [] : [[i + 1, one] as const])));
    const [own, quorum] = [seatOf(accounts, account), quorumOf(from.committee.length)];
    const peers = connect(accounts, own);
    const digests = shelves.map((shelf) => shelf.digests());
    const ask = async (seat: number, stop: AbortSignal): Promise<Report> => {
      const items: Held[][] = [];
      let known: number | null = null;
      for (const [i, shelf] of shelves.entries()) {
        const request = { kind: shelf.kind, ceremony: Number(office.ceremony), digests: digests[i] as Uint8Array };
        try {
          const report = await this.#pages(shelf, request, (body) =>
            peers.post(seat, CA_PATH.acmeRecords, body, stop, { maximumAnswerBytes: RECORD_LIMITS.messageBytes }),
          );
          items.push(report.items);
          known = report.known;
        } catch (error) {
          // A member of Swarmkeep 0.2.0 stores nothing.
          if (isRefusal(error, "not-found")) return { items, known: Infinity };
          throw error;
        }
      }
      return { items, known };
    };
    const reports = await pollMembers({
      seats: peers.seats,
      ask,
      needed: quorum.a - (own === undefined ? 0 : 1),
      graceMilliseconds: MILLISECONDS.grace,
      patienceMilliseconds: patience,
      clock,
      signal,
    }).finally(() => peers.close());
    for (const [i, shelf] of shelves.entries()) {
      shelf.take(
        reports.map(({ items }) => items[i] ?? []),
        quorum,
      );
      await shelf.flush();
    }
    const known = [...reports.map((report) => report.known), ...(own === undefined ? [] : [this.#vouchedFor])];
    return {
      hasQuorum: known.length >= quorum.t,
      isComplete: known.length >= quorum.a,
      hasEarlier: known.filter((number) => number !== null && number >= this.#numberOf(from)).length > quorum.f,
    };
  }

  /**
   * Reads a member's records of one kind, up to three times the room of all fleets, which deactivations may exceed. Invalid records are
   * skipped: an honest member has many after a fleet has changed hands.
   */
  async #pages(
    shelf: Shelf,
    request: Omit<HandoverRequest, "after">,
    post: (body: Uint8Array) => Promise<Uint8Array>,
  ): Promise<{ items: Held[]; known: number | null }> {
    const most = 3 * this.#options.signingStatus.projection.fleets.size * ROOM.fleet.bytes;
    const items: Held[] = [];
    for (let [after, size]: [Uint8Array | null, number] = [null, 0]; ;) {
      const { records, next, known } = decodeHandoverPage(await post(encodeHandoverRequest({ ...request, after })));
      for (const record of records) {
        const item = shelf.verified(record);
        if (item !== undefined) items.push(item);
        size += record.length;
      }
      if (size > most || (next !== null && records.length === 0)) {
        throw malformed(
          "handoverPage.records",
          `have ${size} bytes by now, and ${records.length} are in the last page`,
        );
      }
      if (next === null) return { items, known };
      after = next;
    }
  }
}
