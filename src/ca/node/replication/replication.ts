/**
 * Keeps a validator's replicated records equal to the committee's (docs/protocol/replication.md). Every validator
 * regularly fetches them from the members in office. A member also fetches from earlier committees, and until that is
 * done it signs nothing that depends on these records.
 */
import { setMaxListeners } from "node:events";
import { join } from "node:path";

import { ZeroAddress } from "ethers";

import type { Office, Projection } from "../../../ledger/projection.js";
import { HttpError } from "../../../base/net/error-body.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import type { Logger } from "../../../base/runtime/log.js";
import { retry } from "../../../base/runtime/retry.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";
import type { CalledRoute, Peers } from "../../../committee/node/published.js";
import { hasCarried, mergeCarried } from "./carrying.js";
import { CatchUp, type TermMembers } from "./catch-up.js";
import type { ReplicatedStore } from "./replicated-store.js";
import { replicationRoutes } from "./serving.js";
import { Source } from "./source.js";

const MILLISECONDS = {
  /** Interval between syncs, also without a seat: the records include the root's CRLs, which every validator serves. */
  regular: 60_000,
  /** How long a request waits for the handover or for `refresh`; shorter than the client's timeout. */
  request: 2_000,
  afterDiskError: 5_000,
} as const;
const INCOMPLETE = "too few members answer: codes, rules and revoked certificates may be missing until they do";
const SWEEP_SECONDS = 60;
const EARLIER_TERMS = 8;
/**
 * File with the last term for which this validator fetched all earlier records, and the time of the preceding restore.
 */
const READY_FILE = "records-term";
/**
 * Added to that time. After a downgrade, a version that cannot read the database of codes finds a time that does not
 * match, and so counts as restored.
 */
const DATABASE_MARK = 1e14;

const writeReady = (folder: string, term: number, restore: number): Promise<void> =>
  writeAtomically(join(folder, READY_FILE), `${term} ${DATABASE_MARK + restore}\n`);

export interface ReplicationOptions {
  /** The path of the validator's data folder. */
  readonly folder: string;
  readonly account: string;
  readonly projection: Projection;
  readonly connect: (accounts: ReadonlyMap<number, string>) => Peers;
  /** Waits after a validator has wasted processor time; by default with `clock`. */
  readonly rest?: Clock["sleep"];
  readonly clock: Clock;
  readonly log: Logger;
}

export interface TermStart {
  readonly office: Office;
  /** Seconds from the block in which the committee took office to the last finalised block. */
  readonly age: number;
  /** Whether another process signed for this validator in the previous term, so that this folder may lack records. */
  readonly isDisputed: boolean;
}

export interface CommitteeAnswers {
  readonly seats: number;
  readonly hasOwnSeat: boolean;
  /** One for each other member. */
  readonly answers: readonly Promise<Uint8Array>[];
}

/** The interface for the parts that use records. */
export type Replicating = Pick<
  Replication,
  "add" | "term" | "warning" | "isPending" | "refresh" | "whenReady" | "expectReady" | "askCommittees"
>;

export class Replication {
  readonly #options: ReplicationOptions;
  readonly #stores: ReplicatedStore<unknown>[] = [];
  /** Work on this validator's own files, which `close` waits for. */
  readonly #disk = new WorkQueue();
  #term = 0;
  #readyTerm: number;
  /** Time of the last restore, in seconds since 1970; 0 if the folder was never restored. */
  readonly #restoredAt: number;
  #isRestored: boolean;
  #sources: readonly Source[] = [];
  #inOffice: readonly Source[] = [];
  /** The current term and the previous one. */
  #recentTerms: readonly TermMembers[] = [];
  #stop = new AbortController();
  /** Aborted when the handover ends; undefined from then on. */
  #pending: AbortController | undefined;
  #pendingSince = 0;
  /** Set if this validator began to serve in this term without enough answers. */
  #unfinished: CatchUp | undefined;
  #swept = -Infinity;

  private constructor(options: ReplicationOptions, term: number, knownRestore: number, lastRestore: number) {
    this.#options = options;
    this.#readyTerm = term;
    this.#restoredAt = lastRestore;
    this.#isRestored = lastRestore !== knownRestore;
  }

  static async open(options: ReplicationOptions): Promise<Replication> {
    const { folder } = options;
    const stored = Buffer.from((await readIfPresent(join(folder, READY_FILE), 64)) ?? []).toString();
    const [term = 0, time = DATABASE_MARK] = /^(\d{1,15}) (\d{1,15})\n$/.exec(stored)?.slice(1).map(Number) ?? [];
    // The stores are opened later, so the mark is on disk before they migrate a file.
    if (time < DATABASE_MARK) await writeReady(folder, term, time);
    return new Replication(options, term, time % DATABASE_MARK, (await restoredAt(folder)) ?? 0);
  }

  /**
   * Adds stores, before the first term. They are read in this order, so a record may refer to one of an earlier store.
   */
  add(...stores: readonly ReplicatedStore<unknown>[]): void {
    this.#stores.push(...stores);
  }

  /** The number of the term that this validator follows; 0 until it has read the ledger. */
  get term(): number {
    return this.#term;
  }

  /** A warning for health checks while this validator serves with possibly incomplete records; otherwise undefined. */
  get warning(): string | undefined {
    return this.#unfinished?.lacksAnswers ? INCOMPLETE : undefined;
  }

  /** Whether requests that depend on records have to wait for the handover. */
  get isPending(): boolean {
    return this.#pending !== undefined;
  }

  get routes(): CalledRoute[] {
    const state = () => ({ term: this.#term, readyTerm: this.#readyTerm, isRestored: this.#isRestored });
    return replicationRoutes(this.#stores, state, () => seconds(this.#options.clock));
  }

  /** Called at each start and each change of committee, once this validator signs nothing more for the previous one. */
  begin(start: TermStart): void {
    const { projection, connect, clock, log } = this.#options;
    const own = this.#options.account.toLowerCase();
    this.#stop.abort(new Error("another committee took office"));
    const { signal } = (this.#stop = new AbortController());
    setMaxListeners(0, signal);
    const terms = termsUpTo(start.office, projection);
    const [current, previous] = terms as [TermMembers, TermMembers?];
    // Checked here, since a store that finds its database damaged sets it aside after `open`.
    this.#isRestored ||= hasCarried(this.#options.folder);
    const [isMember, isRestored] = [current.accounts.includes(own), this.#isRestored];
    this.#term = current.number;
    this.#recentTerms = terms.slice(0, 2);
    this.#unfinished = undefined;
    const isBehind = isRestored || (isMember && this.#readyTerm !== current.number);
    if (this.#pending === undefined) this.#pendingSince = clock.now();
    if (isBehind) setMaxListeners(0, (this.#pending ??= new AbortController()).signal);
    else this.#release();

    const sources = new Map<string, Source>();
    const readyTerm = start.isDisputed || isRestored ? undefined : this.#readyTerm;
    const catchUp = new CatchUp({ terms, sources, account: own, readyTerm, isRestored, clock, signal });
    const accounts = new Set((isMember || isRestored ? terms : [current]).flatMap((term) => term.accounts));
    accounts.delete(own);
    const bySeat = new Map([...accounts].map((account, i) => [i + 1, account]));
    const peers = connect(bySeat);
    signal.addEventListener("abort", () => peers.close());
    const isUrgent = (): boolean => this.#pending !== undefined && !catchUp.isComplete;
    const onRead = (): void => catchUp.update();
    const { rest = clock.sleep.bind(clock) } = this.#options;
    const common = {
      peers,
      stores: this.#stores,
      term: this.#term,
      isUrgent,
      onRead,
      rest,
      clock,
      log,
      signal,
    };
    const { regular } = MILLISECONDS;
    for (const [seat, account] of bySeat) {
      const isRecent = [current, previous].some((term) => term?.accounts.includes(account));
      sources.set(account, new Source({ ...common, seat, account, interval: isRecent ? regular : Infinity }));
    }
    this.#sources = [...sources.values()];
    this.#inOffice = current.accounts.flatMap((account) => sources.get(account) ?? []);
    catchUp.update();
    for (const source of this.#sources) void source.run();
    // The promise rejects only when the term ends, so the error is ignored.
    if (isBehind) this.#becomeReady(start, catchUp, signal).catch(() => undefined);
  }

  /** Resolves when this member has the records of earlier committees, or has waited as long as it may. */
  whenReady(): Promise<void> {
    const signal = this.#pending?.signal;
    return new Promise((resolve) => (signal ? signal.addEventListener("abort", () => resolve()) : resolve()));
  }

  /** Waits a moment for the handover, since few clients repeat a request. @throws HttpError 503 `counters-pending` */
  async expectReady(): Promise<void> {
    if (this.#pending !== undefined) await pause(MILLISECONDS.request, this.#pending.signal, this.#options.clock);
    if (this.#pending === undefined) return;
    throw new HttpError("this validator has not read the codes and rules of the previous committee yet", {
      status: 503,
      kind: "network",
      // Device agents of all versions wait for a handover when they get this code.
      code: "counters-pending",
      advice: "Try again in a few seconds.",
      retryAfter: 2,
    });
  }

  /**
   * Fetches records from the current members immediately. Called when a record seems to be missing. Waits only briefly,
   * and never rejects.
   */
  async refresh(): Promise<void> {
    const done = new AbortController();
    void Promise.all(this.#inOffice.map((source) => source.refresh())).then(() => done.abort());
    await pause(MILLISECONDS.request, done.signal, this.#options.clock);
  }

  /** Sends a GET request to the members of the current and the previous committee; to none before the first term. */
  askCommittees(path: string, maximumAnswerBytes: number, signal: AbortSignal): CommitteeAnswers[] {
    const own = this.#options.account.toLowerCase();
    const others = [...new Set(this.#recentTerms.flatMap(({ accounts }) => accounts))].filter((one) => one !== own);
    const peers = this.#options.connect(new Map(others.map((account, i) => [i + 1, account])));
    const asked = new Map(
      others.map((account, i) => [account, peers.get(i + 1, path, { signal, maximumAnswerBytes })]),
    );
    void Promise.allSettled(asked.values()).then(() => peers.close());
    return this.#recentTerms.map(({ seats, accounts }) => ({
      seats,
      hasOwnSeat: accounts.includes(own),
      answers: accounts.flatMap((account) => asked.get(account) ?? []),
    }));
  }

  /** Deletes expired records, at most once a minute. @param blockTime the last finalised block's time, in seconds */
  sweep(blockTime: number): void {
    const { clock, log } = this.#options;
    // The earlier of two clocks, so that one clock that jumps ahead deletes nothing.
    const time = Math.min(blockTime, seconds(clock));
    if (Math.abs(time - this.#swept) < SWEEP_SECONDS || this.#term === 0 || this.#stop.signal.aborted) return;
    this.#swept = time;
    this.#disk
      .run(async () => {
        for (const store of this.#stores) await store.sweep(time);
      })
      .catch((error: unknown) => {
        if (!this.#stop.signal.aborted) log.warn({ error }, "expired records were not deleted");
      });
  }

  /** Resolves when the readings and writes that are in progress have ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#sources.map(({ reading }) => reading));
    await this.#disk.run(() => undefined);
  }

  close(): Promise<void> {
    this.#stop.abort(new Error("the validator stops"));
    return this.idle();
  }

  #release(): void {
    this.#pending?.abort();
    this.#pending = undefined;
  }

  /**
   * Waits for the records of earlier committees, for at most a quarter of the freshness limit, since former members may
   * be gone. A CRL can stop waiting earlier (`HandoverWait`).
   */
  async #becomeReady({ office, age }: TermStart, catchUp: CatchUp, signal: AbortSignal): Promise<void> {
    const { folder, projection, clock, log } = this.#options;
    const term = this.#term;
    if (hasCarried(folder)) {
      // The merge deletes the only sign of a lost database. A time that does not match keeps it across a restart.
      await this.#onDisk(() => writeReady(folder, this.#readyTerm, this.#restoredAt + 1), signal);
      const rejected = await this.#onDisk(() => mergeCarried(folder, this.#stores, seconds(clock)), signal);
      log[rejected === 0 ? "info" : "warn"]({ rejected }, "records of the folder before the restore were merged");
    }
    // The members of a committee that was removed from office, or replaced by the root CA, are not expected to answer.
    const before = projection.takeoverOf(office)?.before;
    const isGone = office.ceremony < (before?.ceremony ?? 0n) || projection.recoveries.has(office.ceremony);
    const { genesis } = projection;
    const patience = isGone || genesis === undefined ? 0 : (1_000 * freshnessSeconds(genesis.parameters)) / 4;
    // Subtract the time already waited, so that another rotation does not restart the wait.
    const waited = catchUp.wait(patience - Math.max(0, clock.now() - this.#pendingSince));
    // A late or restored member may be needed for a quorum, so it starts serving requests once no more records arrive.
    // Only later does it tell other members that its records are complete.
    await Promise.race([waited, catchUp.waitForQuiet(this.#readyTerm === term ? 0 : patience - 1_000 * age)]);
    signal.throwIfAborted();
    if (!catchUp.isComplete) {
      log.warn({}, INCOMPLETE);
      this.#unfinished = catchUp;
      this.#release();
    }
    await waited;
    await this.#onDisk(() => writeReady(folder, term, this.#restoredAt), signal);
    [this.#readyTerm, this.#isRestored] = [term, false];
    signal.throwIfAborted();
    this.#release();
  }

  /** Repeats work on this validator's files until it succeeds or the term ends. */
  #onDisk<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { clock, log } = this.#options;
    signal.throwIfAborted();
    const delayAfter = (error: unknown): number => {
      log.error({ error }, "the handover of records could not be stored");
      return MILLISECONDS.afterDiskError;
    };
    return retry(() => this.#disk.run(work), { delayAfter, clock, signal });
  }
}

/** Returns the term of a committee, and the terms before it that the projection still has, newest first. */
function termsUpTo(latest: Office, projection: Projection): TermMembers[] {
  const terms: TermMembers[] = [];
  let office: Office | undefined = latest;
  for (; office !== undefined && terms.length <= EARLIER_TERMS; office = projection.takeoverOf(office)?.before) {
    const accounts = office.committee.filter((one) => one !== ZeroAddress).map((one) => one.toLowerCase());
    terms.push({ number: projection.termOf(office), seats: office.committee.length, accounts });
  }
  return terms;
}
