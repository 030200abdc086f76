/**
 * Handover of records of issued certificates (docs/protocol/committee.md, section 2.5). For a period for which the
 * previous committee could sign, a new member signs nothing for a device until it knows the device's serials: it asks
 * all previous members, who answer once they have left office, and takes over the records that more than f of them
 * report. The entry that marks a serial as used is called a claim. If the members stay, they keep their own claims
 * instead (section 2.8).
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import type { Office } from "../../../ledger/projection.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Logger } from "../../../base/runtime/log.js";
import { ownTurn } from "../../../base/runtime/pace.js";
import { retry } from "../../../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { type SigningStatus, formerKeys, officeName } from "../../../committee/node/published.js";
import type { DeviceSerial } from "../../core/issuance-rules.js";
import { END_OF_INDEXES } from "../../record/entries.js";
import { type Gap, completeFrom, gapsOf, gapsUntil } from "../../record/gaps.js";
import {
  type DeviceRange,
  type HandoverRequest,
  type RecordPage,
  decodeHandoverRequest,
  encodeRecordPage,
} from "../../record/pages.js";
import { type Slice, pageOfNamed } from "../record/entry-table.js";
import { GroupDigests } from "../record/group-digests.js";
import { DevicesFirst } from "./devices-first.js";
import { keepFillingGaps } from "./gap-filling.js";
import { Handover, type HandoverOptions, type PreviousRecords, firstPeriodAt } from "./handover.js";
import type { IssuedStore } from "./issued-store.js";
import { stateAfterJournal } from "./journal-migration.js";
import { crlTimesOf, isBegunLongPeriod } from "./fleet-periods.js";
import { Rebuilding, recordsLost, stillRebuilding } from "./rebuilding.js";
import { CHECK_SECONDS, breakIn, comparedUntil, hasSameMembers, wasEndedEarly } from "./same-members.js";
import { keepWitnessing } from "./witnessing.js";

const RETRY = 200;
/** Milliseconds after which a handover that failed, as on a full disk, is continued. */
const AFTER_FAILURE = 5_000;
/**
 * Time for which a certificate request waits for its device's claims to be fetched. It is shorter than the client's
 * timeout.
 */
const LOOKUP_MILLISECONDS = 1_500;
/** Limit for the remembered devices whose claims were fetched ahead of the bulk copy. */
const LOOKED_UP = 16_384;
/** Limit for the devices whose claims a request gets without waiting for its turn. Each takes two queries. */
const NAMED_AT_ONCE = 16;

export interface InheritanceOptions {
  readonly signingStatus: SigningStatus;
  readonly issued: IssuedStore;
  readonly connect: HandoverOptions["connect"];
  readonly timeOf: HandoverOptions["timeOf"];
  /** Account of this member. */
  readonly account: string;
  /** The file that names the last term of office for which the handover of claims was completed. */
  readonly path: string;
  /** Returns the mean duration of recent certificates, by which copies give way. */
  readonly certificateMilliseconds: () => number;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The previous committee term. */
interface Before {
  readonly office: Office;
  /** Whether another process signed for this validator then, so that its own records are incomplete. */
  readonly isDisputed: boolean;
}

type Times = Pick<HandoverOptions, "time" | "periodSeconds" | "patience">;

interface Pending {
  readonly office: Office;
  /** Last period for which the previous committee can have signed. */
  readonly lastPeriod: number;
  /** When the committee took office, in seconds since 1970. */
  readonly time: number;
  readonly stop: AbortController;
  readonly lookedUp: BoundedMap<number, true>;
  /** Undefined until this validator has established whether its own records are complete. */
  handover?: Handover;
  /** Whether the members stay and only compare their records, which meanwhile serve as they do within a term. */
  compares?: boolean;
}

export class Inheritance {
  /** When the committee took office, in seconds since 1970. Set by `begin`. */
  termStart?: number;
  readonly #options: InheritanceOptions & Pick<HandoverOptions, "devicesFirst">;
  #pending: Pending | undefined;
  #term = new AbortController();
  #rebuilding: Rebuilding | undefined;
  /** Set by `begin`. */
  #digests: GroupDigests | undefined;
  /** Name of the committee term at whose beginning this validator knew all earlier claims. */
  #known: string | undefined;
  /** Whether records are missing because another process signed for this validator. */
  #isDisputed = false;

  constructor(options: InheritanceOptions) {
    this.#options = { ...options, devicesFirst: new DevicesFirst(options.clock, options.certificateMilliseconds) };
  }

  /**
   * Starts the handover when a committee takes office.
   * @param time the timestamp of the block in which it took office, in seconds
   * @param holdsSeat whether this validator is a member of the new committee
   */
  async begin(office: Office, before: Before | undefined, time: number, holdsSeat: boolean): Promise<void> {
    this.close();
    this.termStart = time;
    const { path, signingStatus, issued, clock, devicesFirst, log } = this.#options;
    this.#digests = new GroupDigests(issued.certificates, comparedUntil(time));
    const { parameters } = signingStatus.projection.genesis ?? {};
    const [done, name] = [await lastDone(path), officeName(office)];
    this.#known = done;
    this.#isDisputed = before?.isDisputed === true;
    if (parameters === undefined) return;
    const periodSeconds = Number(parameters.certificatePeriodSeconds);
    if (issued.state.known === undefined) {
      const period = firstPeriodAt(seconds(clock), periodSeconds);
      await issued.remember(done === undefined ? { known: null } : stateAfterJournal(done, period, periodSeconds));
    }
    if (issued.state.isLost && issued.state.lostPeriod === undefined) {
      // Use the later of the local time and the ledger's time, since the ledger node may be behind.
      const lostAt = Math.max(seconds(clock), signingStatus.finalised?.timestamp ?? time);
      await issued.remember({ lostAt, lostPeriod: Math.floor((lostAt + CLOCK_SKEW_SECONDS) / periodSeconds) });
    }
    const times = { time, periodSeconds, patience: 1000 * Number(parameters.phaseSeconds) };
    // After a change of the group keys, new members renew no earlier certificate until the copy ends (`expectRecorded`).
    const generation = Number(office.generation);
    const keepsKeys =
      before?.office.generation === office.generation &&
      (generation === 1 || formerKeys(signingStatus.projection, generation, time) === undefined);
    devicesFirst.begin(keepsKeys ? { ...times, epochSeconds: Number(parameters.epochSeconds) } : undefined);
    if (holdsSeat) this.#readFellows(office, before?.office, times);
    if (!holdsSeat || (done === name && issued.state.known === name)) return;
    if (before === undefined) {
      const begins = Math.max(issued.state.begins ?? 0, office.generation === 1n ? 0 : time);
      await issued.remember({ known: name, through: time, begins });
      await this.#write(office);
      return;
    }
    const lastPeriod = Math.floor((time + CLOCK_SKEW_SECONDS) / periodSeconds);
    const pending = {
      office,
      time,
      lastPeriod,
      stop: new AbortController(),
      lookedUp: new BoundedMap<number, true>(LOOKED_UP),
    };
    this.#pending = pending;
    const delayAfter = (error: unknown): number => {
      if (!pending.stop.signal.aborted) log.error({ error }, "counters were not taken over");
      return AFTER_FAILURE;
    };
    const { signal } = pending.stop;
    retry(() => this.#inherit(pending, before, times), { delayAfter, clock, signal }).catch(() => undefined);
  }

  #readFellows(office: Office, before: Office | undefined, times: Times): void {
    const { issued, signingStatus } = this.#options;
    const common = { ...this.#options, office, signal: (this.#term = new AbortController()).signal };
    void keepWitnessing({ ...common, isBusy: () => this.isPending });
    const ownRecord = (): HandoverOptions["own"] =>
      this.#isDisputed || signingStatus.isDisputed ? undefined : (request) => this.#ownPage(request, common.signal);
    void keepFillingGaps({ ...common, ...times, ownRecord });
    if (!issued.state.isLost) return;
    const isRecovery = signingStatus.projection.recoveries.has(office.ceremony);
    this.#rebuilding = new Rebuilding({ ...common, before: isRecovery ? undefined : before });
    // Rejects only when the term ends.
    this.#rebuilding.run().catch(() => undefined);
  }

  /**
   * Resolves once this validator knows the serials that earlier committees signed for a device in a period.
   * @throws SwarmkeepError `counters-pending` if they do not answer in time
   */
  async learn({ index, period }: Omit<DeviceSerial, "k">): Promise<void> {
    if (this.#mayBeLost({ index, period })) throw stillRebuilding();
    const pending = this.#pending;
    if (pending === undefined) return;
    const { projection } = this.#options.signingStatus;
    if (period > pending.lastPeriod && !isBegunLongPeriod(projection, { index, period }, pending.time)) return;
    const { office, handover, lookedUp, stop } = pending;
    const isKnown = (): boolean =>
      this.#known === officeName(office) || index < (handover?.reached.claims ?? 0) || lookedUp.get(index) === true;
    if (isKnown()) return;
    if (handover !== undefined) {
      const over = new AbortController();
      const found = handover.lookUp(index).then((isFound) => isFound && lookedUp.set(index, true));
      await Promise.race([found, pause(LOOKUP_MILLISECONDS, over.signal, this.#options.clock)]);
      over.abort();
      if (isKnown() && (!stop.signal.aborted || this.#known === officeName(office))) return;
    }
    throw new SwarmkeepError("this validator does not know yet which certificates the previous committee signed", {
      kind: "network",
      code: "counters-pending",
      advice: "Try again in a few seconds.",
      details: { period },
    });
  }

  /** Returns whether a damaged database can have had claims for this device and period that are not rebuilt yet. */
  #mayBeLost(serial: Omit<DeviceSerial, "k">): boolean {
    const { isLost, lostPeriod = Infinity } = this.#options.issued.state;
    if (!isLost || serial.index < (this.#rebuilding?.reached.claims ?? 0)) return false;
    const { projection } = this.#options.signingStatus;
    const start = lostPeriod * crlTimesOf(projection).certificatePeriodSeconds;
    return serial.period <= lostPeriod || isBegunLongPeriod(projection, serial, start - CLOCK_SKEW_SECONDS);
  }

  /** Whether records of the previous committee are still being taken over, or lost ones rebuilt. */
  get isPending(): boolean {
    return this.#pending !== undefined || this.#options.issued.state.isLost === true;
  }

  /**
   * A warning for health checks while the database is being rebuilt. The member may already be signing again, once the
   * period of the loss is over.
   */
  get warning(): string | undefined {
    const { issued, signingStatus } = this.#options;
    return issued.state.isLost && signingStatus.signer !== undefined ? stillRebuilding().message : undefined;
  }

  /** Whether this member's record of certificates is still being copied or rebuilt. */
  get isCopying(): boolean {
    const { isLost, lacksSerials, known, begins } = this.#options.issued.state;
    if (isLost || lacksSerials || begins === null) return true;
    const pending = this.#awaited;
    return pending !== undefined && known !== officeName(pending.office) && begins < pending.time;
  }

  /** The times for which this member's record may lack certificates, including those that it is still copying. */
  get recordGaps(): readonly Gap[] {
    const { state } = this.#options.issued;
    if (state.isLost || state.lacksSerials || state.begins === null) return [[0, Infinity]];
    return this.#awaited === undefined ? gapsOf(state) : gapsUntil(this.#awaited.time, state);
  }

  /** The records that are being copied; undefined if there are none, or this member's own record is incomplete too. */
  get previousRecords(): PreviousRecords | undefined {
    const { isLost, lacksSerials } = this.#options.issued.state;
    return isLost || lacksSerials ? undefined : this.#pending?.handover?.previousRecords;
  }

  /** The index below which this validator has taken over the certificates of all devices. */
  get recordReaches(): number {
    if (this.#options.issued.state.lacksSerials || this.#options.issued.state.isLost) return 0;
    return this.#awaited === undefined ? END_OF_INDEXES : (this.#awaited.handover?.reached.certificates ?? 0);
  }

  /** The handover without which this member's record of certificates is incomplete. */
  get #awaited(): Pending | undefined {
    return this.#pending?.compares === true ? undefined : this.#pending;
  }

  /** Calls `answerRange` when it is the request's turn. */
  async serveRange(body: Uint8Array, reader: string): Promise<Uint8Array> {
    const { table, from, to, only } = decodeHandoverRequest(body);
    // Devices are waiting for named claims.
    if (table === "claims" && only !== undefined && only.length <= NAMED_AT_ONCE) return this.answerRange(body, reader);
    // Only the copy of a whole table gives way. A certificate, a CRL or an unfinished page waits for any smaller range.
    if (to === END_OF_INDEXES && this.#pending) await this.#options.devicesFirst.beforePage(from);
    // A request for many devices first yields to the event loop, since all members send these at once.
    if (to > from + 1) await ownTurn();
    return this.answerRange(body, reader);
  }

  /**
   * Answers a validator that takes over records.
   * @param reader its account
   * @throws SwarmkeepError `statement-unknown` until this validator has read of the new committee; `place-in-doubt` if its
   * own records are incomplete; `not-a-member` for certificates and refusals if the reader has no seat
   */
  answerRange(body: Uint8Array, reader: string): Uint8Array {
    const request = decodeHandoverRequest(body);
    const { committee } = this.#expectLeft(request.ceremony);
    if (request.table !== "claims" && !committee.some((member) => member.toLowerCase() === reader.toLowerCase())) {
      throw refused(
        "not-a-member",
        `${reader} has no seat in the committee, which alone takes over the record of certificates`,
        "Request it after taking office.",
      );
    }
    return encodeRecordPage(this.#page(request));
  }

  /**
   * Reads this validator's own records as one of the reports. If its database is being rebuilt, it waits for that
   * first.
   */
  async #ownPage(request: HandoverRequest, signal: AbortSignal): Promise<RecordPage> {
    const { issued, clock } = this.#options;
    while (issued.state.isLost) await clock.sleep(RETRY, signal);
    return this.#page(request);
  }

  #page({ table, since, withGaps, only, ...range }: HandoverRequest): RecordPage {
    const { issued } = this.#options;
    const { known = null, begins, through, gaps } = issued.state;
    const times = withGaps ? { begins, coverage: { through, gaps } } : { begins: completeFrom(issued.state) };
    const { certificates, refusals } = issued;
    const source = { claims: issued, certificates, refusals, digests: this.#digests as GroupDigests }[table];
    const read = (part: DeviceRange): Slice => source.page(part, since);
    const slice = only === undefined ? read(range) : pageOfNamed(only, range.to, read);
    return { ...slice, known: table === "claims" ? (this.#known ?? null) : known, ...times };
  }

  /**
   * Returns the term of office that a ceremony began. Throws unless this validator has stopped signing for the previous
   * committee, and has complete records.
   */
  #expectLeft(ceremony: number): Office {
    const { signingStatus } = this.#options;
    const { office } = signingStatus.projection;
    const isFollowed = signingStatus.committee?.epoch === Number(office?.epoch);
    // A process that runs on an outdated copy of the data folder has incomplete records, and must not report them.
    signingStatus.assertActiveInstance();
    if (office?.ceremony !== BigInt(ceremony) || !isFollowed) throw unknownYet(ceremony);
    if (this.#options.issued.state.isLost) throw recordsLost();
    // If a second process signed for this validator, its claims were missing here until the handover copied them from
    // the other members. After that the report is allowed, since a member that rebuilds its database needs it.
    const hasTakenOver = [this.#known, this.#options.issued.state.known].every((name) => name === officeName(office));
    if (this.#isDisputed && !hasTakenOver) throw notWhole();
    return office;
  }

  close(): void {
    this.#term.abort(new Error("another committee took office, or the validator stops"));
    this.#pending?.stop.abort(new Error("another committee took office, or the validator stops"));
    this.#pending = undefined;
  }

  async #inherit(pending: Pending, before: Before, times: Times): Promise<void> {
    const { issued, signingStatus, clock, log } = this.#options;
    const { office, stop } = pending;
    // This validator's own records count as one report, unless another process has signed in its name. Wait until that
    // is known.
    while (signingStatus.doubts() !== undefined && !signingStatus.isDisputed) await clock.sleep(RETRY, stop.signal);
    const isOwnWhole = !before.isDisputed && !signingStatus.isDisputed;
    const own = isOwnWhole ? (request: HandoverRequest) => this.#ownPage(request, stop.signal) : undefined;
    const over = new AbortController();
    const signal = AbortSignal.any([stop.signal, over.signal]);
    const handover = new Handover({ ...this.#options, ...times, office, before: before.office, own, signal });
    pending.handover = handover;
    try {
      const isSame = hasSameMembers(signingStatus.projection, office, before.office);
      const compares = isSame && (await this.#mayCompare(handover, before.office));
      pending.compares = compares;
      const isCheckDue = isSame && (await this.#isCheckDue(pending, before.office));
      // Two terms of the same members are like one longer term: any two quorums share an honest signer with its claim.
      if (compares && !isCheckDue && this.#known === officeName(before.office)) await this.#write(office);
      const claims = this.#takeClaims(handover, pending, times.patience, signal);
      await Promise.race([claims, this.#whileClaimsComeFirst(handover, times.patience, signal)]);
      await Promise.all([claims, this.#takeRecord(handover, compares)]);
      if (isCheckDue && (await handover.checkCertificates())) {
        await issued.remember({ checked: pending.time });
        log.info({}, "record of certificates checked");
      }
    } finally {
      over.abort();
      handover.close();
    }
    stop.signal.throwIfAborted();
    if (this.#pending === pending) this.#pending = undefined;
  }

  /** Returns whether a handover to the same members can do without a full copy, and logs why not. */
  async #mayCompare(handover: Handover, before: Office): Promise<boolean> {
    const { issued, log } = this.#options;
    const reason =
      breakIn(issued.state, before) ??
      ((await handover.canCompare()) ? undefined : "too few members have sent digests");
    if (reason !== undefined) log.info({ reason }, "the members stay, but their records are copied in full");
    return reason === undefined;
  }

  async #isCheckDue({ time }: Pending, before: Office): Promise<boolean> {
    const { issued, signingStatus } = this.#options;
    const { through, checked = through } = issued.state;
    if (issued.state.checked === undefined) await issued.remember({ checked });
    return time - checked >= CHECK_SECONDS || wasEndedEarly(signingStatus.projection, before);
  }

  /**
   * Resolves when certificates and refusals, which registrars read, are to be copied alongside unfinished claims. Claims
   * may wait for absent members for a long time. While they advance and give way to devices, a second copy would slow both.
   */
  async #whileClaimsComeFirst({ reached }: Handover, patience: number, signal: AbortSignal): Promise<void> {
    const { clock, devicesFirst } = this.#options;
    let index: number, delayed: number;
    do {
      [index, delayed] = [reached.claims, devicesFirst.delayedPages];
      await clock.sleep(patience, signal);
    } while (reached.claims > index && devicesFirst.delayedPages > delayed);
  }

  /**
   * Resolves when the previous committee's claims are copied, or their periods are over. Members that never return must
   * not delay every later handover.
   */
  async #takeClaims(handover: Handover, pending: Pending, patience: number, signal: AbortSignal): Promise<void> {
    const { issued, clock, log } = this.#options;
    if (this.#known === officeName(pending.office)) return;
    const untilOver = async (): Promise<void> => {
      do await clock.sleep(patience, signal);
      while (issued.state.firstPeriod <= pending.lastPeriod);
    };
    await Promise.race([handover.takeOver("claims"), untilOver()]);
    await this.#write(pending.office);
    failpoint("inheritance.after-write");
    log.info({ slots: handover.taken.claims, offices: handover.offices }, "counters taken over");
  }

  async #takeRecord(handover: Handover, compares: boolean): Promise<void> {
    const { log } = this.#options;
    const isWhole = await handover.takeOverCertificates(compares);
    if (!isWhole) log.warn({}, "too few previous members reported their certificates: the record may lack some");
    await handover.takeOver("refusals");
    log.info({ certificates: handover.taken.certificates }, "record of certificates taken over");
  }

  async #write(office: Office): Promise<void> {
    await writeAtomically(this.#options.path, `${officeName(office)}\n`);
    this.#known = officeName(office);
  }
}

export function recordPending(index: number): SwarmkeepError {
  return new SwarmkeepError(`this validator has not copied the earlier certificates of device ${index} yet`, {
    kind: "network",
    code: "counters-pending",
    advice: "Try again in a few seconds.",
  });
}

function notWhole(): SwarmkeepError {
  return new SwarmkeepError("another process signed as this validator, so its records are incomplete", {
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
