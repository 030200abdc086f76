/**
 * Agrees on the devices' serials in the CRLs of one head (docs/protocol/certificates.md, section 4.1). Each member
 * fetches the others' signed reports, and the collector proposes at least t of them. No such choice omits a certificate.
 * A signer refuses a choice that gives a much longer list than its own. It chooses only once, so every honest member
 * accepts the shortest choice of an honest member.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { seconds } from "../../../base/runtime/clock.js";
import { retry } from "../../../base/runtime/retry.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import type { FrostSigning } from "../../../committee/node/published.js";
import {
  MAXIMUM_REPORT_LENGTH,
  type Ordinals,
  type Reported,
  decodeCrlReport,
  encodeCrlReport,
  encodeReportRequest,
  encodeReported,
  reportToSign,
  decodeReported,
} from "../../core/crl-reports.js";
import type { DrlHead } from "../../core/drl.js";
import { CA_PATH } from "../../core/paths.js";
import type { Inheritance } from "../issuing/inheritance.js";
import type { CarriedSerials } from "./carried-serials.js";
import type { HandoverWait } from "./handover-wait.js";
import type { ListedDevices } from "./listed-devices.js";
import type { PreviousSerials } from "./previous-serials.js";
import { type MemberRecord, recordedSerials } from "./recorded-serials.js";
import { TOLERATED_ENTRIES, countDoubtful, selectSerials } from "./selection.js";

const REPORT_LIMITS = { maximumAnswerBytes: MAXIMUM_REPORT_LENGTH, timeoutMilliseconds: 30_000 } as const;
/** How often, and for how long, a member that does not have the head yet is asked again, in milliseconds. */
const BEHIND = { delay: 200, longest: 10_000 } as const;
/** The part of the freshness limit for which a long list waits for the handover of records. */
const HANDOVER_WAIT = 1 / 4;
/** The latest time in a term at which a member that is still copying begins to read ahead. */
const QUICK_HANDOVER_SECONDS = 30;
/** The wait for a reading ahead when the last CRL is about to expire. Without any, the list would have every possible serial. */
const SHORTEST_READING_SECONDS = 2;

export interface SerialAgreementOptions extends Pick<FrostSigning, "committee" | "signer" | "peers" | "clock"> {
  readonly context: Pick<MemberRecord, "meshId">;
  readonly issued: MemberRecord["issued"];
  readonly inheritance: Pick<Inheritance, "isCopying" | "recordGaps" | "previousRecords" | "warning">;
  /** Shared by all heads of a term. */
  readonly previous: PreviousSerials;
  readonly wait: HandoverWait;
  readonly carried: CarriedSerials;
  readonly checks: SignatureChecks;
  /** Timestamp of the block in which the committee took office. */
  readonly since: number;
}

/** A verified report. */
interface Report extends Reported {
  readonly seat: number;
  readonly encoded: Uint8Array;
  /** SHA-256 of `encoded`. */
  readonly digest: Uint8Array;
}

/** The serials of a CRL. Both fields are undefined for all possible serials, which needs no reports. */
export interface Selection {
  /** The digests of the reports. */
  readonly reports: readonly Uint8Array[] | undefined;
  readonly ordinals: Ordinals | undefined;
}

const ALL_POSSIBLE: Selection = { reports: undefined, ordinals: undefined };

/** Returns a function that runs `work` again only if it has failed. */
function untilSuccess<T>(work: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => {
    if (result === undefined) (result = work()).catch(() => (result = undefined));
    return result;
  };
}

export class SerialAgreement {
  readonly head: DrlHead;
  /** This member's choice, and the last one of another member that it has accepted. */
  readonly known: { own?: Selection; accepted?: Selection } = {};
  /** Whether the list may be long, and take a while to build. Set by `propose`. */
  mayBeLong = false;
  readonly #options: SerialAgreementOptions;
  readonly #listed: () => Promise<ListedDevices>;
  readonly #onFitted: (crowded: readonly string[]) => void;
  /** The report that each seat has sent to this member. */
  readonly #reports = new Map<number, Report>();
  /** The choice of each collector. A second one is refused, since each makes this member build a list. */
  readonly #choices = new Map<number, { readonly name: string; readonly selection: Promise<Selection> }>();
  readonly #possible = untilSuccess(async () => (await this.#listed()).countPossible(TOLERATED_ENTRIES));
  readonly #ownReport = untilSuccess(() => this.#makeReport());
  #crowded: readonly string[] = [];

  /** Returns this member's choice. @throws SwarmkeepError `reports-pending` */
  readonly propose = untilSuccess(async () => {
    const { crowded, ...selection } = await this.#choose();
    const note = (): void => this.#onFitted([...new Set([...this.#crowded, ...crowded])]);
    // Only this member's own report shows what was cut from it, and the choice may not have waited for that one.
    if (selection.reports === undefined) note();
    else void this.#ownReport().then(note, note);
    return (this.known.own = selection);
  });

  /** @param onFitted gets the registrars whose entries do not all fit */
  constructor(
    options: SerialAgreementOptions,
    head: DrlHead,
    listed: () => Promise<ListedDevices>,
    onFitted: (crowded: readonly string[]) => void,
  ) {
    [this.#options, this.head, this.#listed, this.#onFitted] = [options, head, untilSuccess(listed), onFitted];
  }

  /** Returns this member's report, or one that it has proposed. @throws SwarmkeepError `reports-pending`, `proposal-unknown` */
  async answer(digest: Uint8Array | null): Promise<Uint8Array> {
    const report = digest === null ? await this.#ownReport() : this.#withDigest(digest);
    if (report !== undefined) return report.encoded;
    throw refused("proposal-unknown", "this member has proposed no such report", "Wait for the next head.");
  }

  /**
   * Returns the serials that a collector proposes.
   * @throws SwarmkeepError `bad-reports`, `list-inflated`, `reports-pending`, and those of the network; Refusal
   */
  async accept(collector: number, digests: Selection["reports"]): Promise<Selection> {
    const selection = digests === undefined ? ALL_POSSIBLE : await this.#choiceOf(collector, digests);
    const size = selection.ordinals?.length ?? ((await this.#possible()) > TOLERATED_ENTRIES ? Infinity : 0);
    const needed = size <= TOLERATED_ENTRIES ? size : ((await this.propose()).ordinals?.length ?? Infinity);
    if (size <= needed + TOLERATED_ENTRIES) return (this.known.accepted = selection);
    throw refused(
      "list-inflated",
      `the proposal for list ${this.head.number} has far more than the ${needed} entries that the members' reports require`,
      "Check that the proposing validator reaches all members. Another member collects the list meanwhile.",
    );
  }

  #choiceOf(collector: number, digests: readonly Uint8Array[]): Promise<Selection> {
    const [name, first] = [digests.map(bytesToHex).join(), this.#choices.get(collector)];
    if (first?.name === name) return first.selection;
    if (first !== undefined) throw this.#bad(`a second choice of reports by seat ${collector}`);
    const selection = this.#read(collector, digests);
    this.#choices.set(collector, { name, selection });
    selection.catch(() => this.#choices.delete(collector));
    return selection;
  }

  async #read(collector: number, digests: readonly Uint8Array[]): Promise<Selection> {
    const { quorum } = this.#options.committee;
    const reports = new Map<number, Reported>();
    for (const digest of digests) {
      const { seat, ...reported } = this.#withDigest(digest) ?? (await this.#fetch(collector, digest));
      if (reports.has(seat)) throw this.#bad(`two reports of seat ${seat}`);
      reports.set(seat, reported);
    }
    if (reports.size < quorum.t) throw this.#bad(`${reports.size} reports instead of ${quorum.t}`);
    const { ordinals } = await selectSerials(await this.#listed(), [...reports.values()], quorum);
    return { reports: digests, ordinals };
  }

  async #choose(): Promise<Selection & { readonly crowded: readonly string[] }> {
    const possible = await this.#possible();
    this.mayBeLong = possible > TOLERATED_ENTRIES;
    const reports = possible === 0 ? undefined : await this.#survey(!this.mayBeLong);
    if (reports === undefined) return { ...ALL_POSSIBLE, crowded: [] };
    const [{ carried, committee }, listed] = [this.#options, await this.#listed()];
    if (this.mayBeLong)
      await carried.keep(
        listed,
        reports.map(({ ordinals }) => ordinals),
        committee.quorum,
      );
    const fitted = await selectSerials(listed, reports, committee.quorum);
    return { ...fitted, reports: reports.map(({ digest }) => digest) };
  }

  /**
   * Fetches the members' reports of issued serials, until further reports could not shorten the CRL much.
   * @param isShort whether the CRL would be short even with every serial that its devices could have. It is then not
   *   worth waiting for a member that cannot report yet
   * @returns at least t reports, or undefined if the CRL has to list every possible serial instead
   */
  async #survey(isShort: boolean): Promise<Report[] | undefined> {
    const { peers, signer, committee } = this.#options;
    const { t, f } = committee.quorum;
    const errors: unknown[] = [];
    const open = new Map<number, Promise<number>>();
    for (const seat of [signer.seat, ...peers.seats]) {
      const asked = this.#ask(seat).catch((error: unknown) => errors.push(error));
      open.set(
        seat,
        asked.then(() => seat),
      );
    }
    while (open.size > 0) {
      open.delete(await Promise.race(open.values()));
      if (isShort && errors.some(isPending)) return undefined;
      if (this.#reports.size < t) continue;
      const all = [...this.#reports.values()].map(({ ordinals }) => ordinals);
      if (countDoubtful(all, { t, f }) <= TOLERATED_ENTRIES) return [...this.#reports.values()];
    }
    if (isShort) return undefined;
    if (this.#reports.size < t || (this.#isTermYoung() && errors.some(isPending))) {
      throw pending(`only ${this.#reports.size} members have reported their serials for list ${this.head.number}`);
    }
    return [...this.#reports.values()];
  }

  async #ask(seat: number): Promise<void> {
    const { signer, clock } = this.#options;
    if (this.#reports.has(seat)) return;
    const delayAfter = (error: unknown): number | undefined =>
      error instanceof SwarmkeepError && error.code === "statement-unknown" ? BEHIND.delay : undefined;
    const report = await (seat === signer.seat
      ? this.#ownReport()
      : retry(() => this.#fetch(seat, null), { milliseconds: BEHIND.longest, delayAfter, clock }));
    if (report.seat !== seat) throw this.#bad(`a report of seat ${report.seat} from seat ${seat}`);
    this.#reports.set(seat, report);
  }

  async #fetch(from: number, digest: Uint8Array | null): Promise<Report> {
    const { peers, committee, checks } = this.#options;
    const request = encodeReportRequest({ number: this.head.number, digest });
    const encoded = await peers.post(from, CA_PATH.crlReport, request, undefined, REPORT_LIMITS);
    const received = nativeSha256(encoded);
    if (digest !== null && !equalBytes(received, digest))
      throw this.#bad(`a report that seat ${from} has not proposed`);
    const { seat, packed, signature } = decodeCrlReport(encoded);
    const key = committee.keys.verificationKeys.find((one) => one.seat === seat)?.g1;
    if (key === undefined || !checks.bls.verify(key, reportToSign(this.head, seat, nativeSha256(packed)), signature)) {
      throw this.#bad(`a report that seat ${seat} has not signed`);
    }
    return { seat, ...decodeReported(packed), encoded, digest: received };
  }

  async #makeReport(): Promise<Report> {
    const { context, issued, inheritance, previous, signer } = this.#options;
    if (inheritance.isCopying) await this.#readAhead();
    const { isCopying, recordGaps: gaps } = inheritance;
    const isReadAhead = previous.covers(this.head) && previous.doubtful <= TOLERATED_ENTRIES;
    if (isCopying && this.#isTermYoung() && !isReadAhead && !(await this.#replacesLostRecord())) {
      throw pending("this member is still copying records of certificates");
    }
    const carried = gaps.length === 0 ? undefined : await this.#options.carried.read(await this.#listed());
    const record = { meshId: context.meshId, issued, gaps, carried, ahead: isCopying ? previous : undefined };
    const { crowded, ...reported } = await recordedSerials(await this.#listed(), record);
    this.#crowded = crowded;
    const [{ seat }, packed] = [signer, encodeReported(reported)];
    const signature = signer.barePartial(reportToSign(this.head, seat, nativeSha256(packed)));
    const encoded = encodeCrlReport({ seat, packed, signature });
    return { seat, ...reported, encoded, digest: nativeSha256(encoded) };
  }

  /** Whether the database is lost, and a CRL of this term stands in for it. Waiting for a stopped member would be futile. */
  async #replacesLostRecord(): Promise<boolean> {
    const { inheritance, carried, since } = this.#options;
    return inheritance.warning !== undefined && (await carried.read(await this.#listed(), since)) !== undefined;
  }

  /** Does not begin at once, so that a quick handover causes no second reading. */
  async #readAhead(): Promise<void> {
    const { inheritance, previous, clock, since, wait } = this.#options;
    const isEarly = seconds(clock) < since + QUICK_HANDOVER_SECONDS && this.#isTermYoung(HANDOVER_WAIT / 2);
    const left = wait.secondsLeft();
    if ((isEarly && left > QUICK_HANDOVER_SECONDS) || (await this.#possible()) <= TOLERATED_ENTRIES) return;
    const records = inheritance.previousRecords;
    if (records !== undefined)
      await previous.read(await this.#listed(), records, 1_000 * Math.max(left, SHORTEST_READING_SECONDS));
  }

  #withDigest(digest: Uint8Array): Report | undefined {
    return [...this.#reports.values()].find((report) => bytesToHex(report.digest) === bytesToHex(digest));
  }

  #isTermYoung(part = HANDOVER_WAIT): boolean {
    return this.#options.wait.allows(part);
  }

  #bad(what: string): SwarmkeepError {
    return refused(
      "bad-reports",
      `list ${this.head.number} cannot be built from ${what}`,
      "Wait for another member to collect the list. Unless the sender has just restarted, report it to the mesh's operators.",
    );
  }
}

function pending(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "network",
    code: "reports-pending",
    advice:
      "Wait for the next attempt, which follows within seconds. If it fails too, check that the members are running.",
  });
}

const isPending = (error: unknown): boolean => error instanceof SwarmkeepError && error.code === "reports-pending";
