/**
 * Determines this validator's health by testing everything that signing depends on: the disk, ledger proofs, its
 * records and the other members. This file only reports; `SigningStatus` decides whether signing is allowed.
 */
import { suitsIdleChain } from "../../../base/statements/mesh-times.js";
import { HaltCheck } from "../../../ledger/halt-check.js";
import { tickAt } from "../../../ledger/ticks.js";
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import {
  type Condition,
  type OwnCondition,
  SIGNS,
  conditionOf,
  describeCondition,
  isOfHandover,
  isWell,
} from "../../core/condition.js";
import { meshDissolved } from "../../core/disabled-keys.js";
import type { LedgerWatch } from "../chain/ledger-watch.js";
import { seatOf } from "../office/committee.js";
import type { SigningStatus } from "../signing-status.js";
import { type Roll, SLOW_SECONDS } from "./roll-call.js";

const MILLISECONDS = {
  betweenChecks: 10_000,
  afterFailure: 2_000,
  /** Timeout of a check. Other members learn of the failure when they next poll this member's status. */
  check: 9_000,
  /** How long this member may lag behind a final block that other members have read. */
  lag: 15_000,
  /** How long a head may be overdue, and how long an expired CRL may be served. */
  head: 20_000,
  /** How long this member may go without a request from another member. Each member calls every ten seconds. */
  uncalled: 25_000,
} as const;
/**
 * A check's timeout is split into this many sleeps, so that a busy or suspended process does not mistake its own stall
 * for a slow disk or node.
 */
const CHECK_STEPS = 20;
/**
 * Limit for the block numbers that `Arrears` remembers as not yet reached. Each poll of the other members can add one.
 */
const MOST_GOALS = 256;

type Dependency = "disk" | "ledger" | "records";

export interface MemberWatchOptions {
  readonly status: SigningStatus;
  readonly account: string;
  readonly ledger: Pick<LedgerWatch, "clockWarning" | "failure">;
  /** Each rejects with the reason why the dependency does not work. */
  readonly checks: Readonly<Record<Dependency, () => Promise<unknown>>>;
  /** Reads the number of the newest block, final or not. */
  readonly newestBlock: () => Promise<number>;
  /** Polls the other members' status. Resolves with undefined if this validator has no share. */
  readonly callRoll: () => Promise<Roll | undefined>;
  /** Returns the reason why this validator cannot use its records yet, if any. */
  readonly missingRecords: () => string | undefined;
  readonly head: () => { readonly number: number; readonly issued: number; readonly expires: number } | undefined;
  /**
   * Returns the expiry of the CRL that this validator serves, in seconds since 1970: 0 if the CRL is missing, and
   * undefined if none can exist yet.
   */
  readonly crlExpiry: () => number | undefined;
  /** Returns the number of requests that other validators have sent to this one. */
  readonly calls: () => number;
  readonly clock: Clock;
  /** Returns monotonic milliseconds, so that a change of the system clock is not mistaken for another fault. */
  readonly elapsed: () => number;
  readonly log: Logger;
}

/**
 * Measures for how long a counter, such as the number of the last block read, has been behind. It remembers when each
 * target value ("goal") was set, and returns the age of the oldest one not yet reached. A lower goal cancels higher
 * ones.
 */
class Arrears {
  #owed: { readonly goal: number; readonly since: number }[] = [];

  age(value: number, goal: number, now: number): number {
    this.#owed = this.#owed.filter((one) => value < Math.min(goal, one.goal));
    const isNew = goal > (this.#owed.at(-1)?.goal ?? value);
    if (isNew && this.#owed.length < MOST_GOALS) this.#owed.push({ goal, since: now });
    return now - (this.#owed[0]?.since ?? now);
  }
}

export class MemberWatch {
  readonly #options: MemberWatchOptions;
  readonly #failures = new Map<Dependency, string>();
  readonly #chain: HaltCheck;
  readonly #arrears = { blocks: new Arrears(), heads: new Arrears(), crls: new Arrears(), calls: new Arrears() };
  #roll: Roll | undefined;
  /**
   * The number of consecutive slow polls of the other members. One alone proves nothing, since it may have had to open
   * connections.
   */
  #slowRolls = 0;
  #logged: string | null = "starting";

  constructor(options: MemberWatchOptions) {
    this.#options = options;
    const { status, elapsed } = options;
    const mayIdle = (): boolean => status.nodes !== undefined && suitsIdleChain(status.projection.genesis?.parameters);
    this.#chain = new HaltCheck(elapsed, mayIdle);
  }

  /** Repeats all checks until the signal is aborted. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, callRoll, newestBlock } = this.#options;
    const repeat = async (isDueSoon: () => Promise<boolean>): Promise<void> => {
      while (!signal.aborted) {
        const isSoon = await isDueSoon().catch(() => true);
        if (!signal.aborted) this.look();
        // Align the checks with instance lease renewals, for which the process wakes up anyway.
        const regular = MILLISECONDS.betweenChecks - (clock.now() % MILLISECONDS.betweenChecks);
        await pause(isSoon ? MILLISECONDS.afterFailure : regular, signal, clock);
      }
    };
    await Promise.all([
      ...(["disk", "ledger", "records"] as const).map((name) => repeat(() => this.#fails(name, signal))),
      repeat(async () => {
        this.#roll = await callRoll();
        this.#slowRolls = this.#roll?.isSlow === true ? this.#slowRolls + 1 : 0;
        return this.#slowRolls > 0 || (this.#roll?.shortage ?? this.#roll?.clockAhead) !== undefined;
      }),
      repeat(async () => {
        if (!this.#chain.isQuiet) return false;
        this.#chain.noteNewest(await newestBlock());
        return this.#chain.isQuiet;
      }),
    ]);
  }

  /** Returns the present state, and logs it if its cause has changed. */
  look(): OwnCondition {
    const condition = this.#judge();
    const { state, cause } = condition;
    if (cause !== this.#logged) {
      const level = isWell(condition) || isOfHandover(condition) ? "info" : "warn";
      this.#options.log[level]({ state, cause }, `this validator ${describeCondition(condition)}`);
      this.#logged = cause;
    }
    return condition;
  }

  /** Returns the number of able members, this one included, beyond those that a signature needs. */
  spareMembers(): number | undefined {
    return this.#roll && this.#roll.spare - (this.look().isAble ? 0 : 1);
  }

  /**
   * Runs a check and returns whether it failed. A check that times out is recorded as failed but still awaited, so that
   * hanging checks do not pile up.
   */
  async #fails(name: Dependency, signal: AbortSignal): Promise<boolean> {
    const { checks, clock, log } = this.#options;
    const fail = (reason: string): void => {
      const isNews = !this.#failures.has(name) && !signal.aborted;
      if (isNews) log[name === "records" ? "info" : "warn"]({ dependency: name }, `a check has failed: ${reason}`);
      this.#failures.set(name, reason);
    };
    const done = new AbortController();
    const overdue = async (): Promise<void> => {
      for (let step = 0; step < CHECK_STEPS; step++) await clock.sleep(MILLISECONDS.check / CHECK_STEPS, done.signal);
    };
    overdue().then(
      () => fail(`the check of its ${name} takes more than ${MILLISECONDS.check / 1_000} s`),
      () => undefined,
    );
    try {
      await checks[name]();
      this.#failures.delete(name);
    } catch (error) {
      fail(error instanceof Error ? error.message : String(error));
    }
    done.abort();
    return this.#failures.has(name);
  }

  #judge(): OwnCondition {
    const { status } = this.#options;
    if (status.finalised !== undefined) this.#chain.noteFinal(status.finalised);
    const own = this.#fault() ?? this.#lackOfShare();
    const [pending, shortage] = [this.#pending(), this.#roll?.shortage];
    const quorum = shortage === undefined ? undefined : conditionOf("quorum", shortage);
    // Report a missing quorum before missing leases and records, which are only its consequences.
    const obstacle = own ?? quorum ?? pending;
    const standstill = this.#standstill(obstacle === undefined);
    return { ...(obstacle ?? standstill ?? SIGNS), isAble: (own ?? pending) === undefined };
  }

  /** Returns a fault that this validator's operator has to resolve. */
  #fault(): Condition | undefined {
    const { status, ledger, elapsed } = this.#options;
    const { finalisedBlock = 0, clockAhead } = this.#roll ?? {};
    const read = status.finalised?.number ?? 0;
    const isLagging = this.#arrears.blocks.age(read, finalisedBlock, elapsed()) > MILLISECONDS.lag;
    const [disk, node] = [this.#failures.get("disk"), ledger.failure ?? this.#failures.get("ledger")];
    if (status.projection.dissolution !== undefined) return conditionOf("dissolved", meshDissolved().message);
    if (disk !== undefined) return conditionOf("disk", disk);
    if (status.isDisputed) return conditionOf("copy", status.doubts() ?? "another process has signed in its place");
    if (clockAhead !== undefined) {
      const difference = `${Math.abs(clockAhead)} s ${clockAhead > 0 ? "ahead of" : "behind"}`;
      return conditionOf("clock", `this machine's clock is ${difference} those of the other members`);
    }
    if (node !== undefined) return conditionOf("ledger", node);
    if (status.isCatchingUp) return conditionOf("starting", status.silence ?? "it is reading the ledger");
    if (isLagging) return conditionOf("lag", `it has read block ${read}, and other members block ${finalisedBlock}`);
    // Do not blame the clock if the chain has halted: its newest block looks old even to a correct clock.
    if (ledger.clockWarning !== undefined && !this.#chain.isHalted) return conditionOf("clock", ledger.clockWarning);
    return status.silence === undefined ? undefined : conditionOf("ledger", status.silence);
  }

  #lackOfShare(): Condition | undefined {
    const { status, account } = this.#options;
    if (status.signer !== undefined) return undefined;
    if (status.committee !== undefined && seatOf(status.committee.accounts, account) !== undefined)
      return conditionOf("share", ["it has no share of the group keys", status.repairAdvice() ?? []].flat().join(": "));
    const isUnread = status.committee === undefined && status.projection.office !== undefined;
    const doubt = status.doubts() ?? (isUnread ? "it has not read the committee yet" : undefined);
    return doubt === undefined
      ? conditionOf("no-seat", "it has no seat in the committee")
      : conditionOf("starting", doubt);
  }

  /** Returns a condition if this member is still waiting for its instance lease or for records. */
  #pending(): Condition | undefined {
    const { status, missingRecords } = this.#options;
    const [doubt, records] = [status.doubts(), missingRecords() ?? this.#failures.get("records")];
    if (doubt !== undefined) return conditionOf("lease", doubt);
    return records === undefined ? undefined : conditionOf("records", records);
  }

  /**
   * Detects missing progress (heads, CRLs, incoming requests, blocks), which reveals faults that no other check covers.
   * @param isExpected whether progress is expected, because no other fault is known
   */
  #standstill(isExpected: boolean): Condition | undefined {
    const { status, calls, head, clock, elapsed } = this.#options;
    const newest = head();
    // A member that joins between two heads may lack the last one.
    const isValid = newest === undefined || newest.expires > seconds(clock);
    const signed = Math.max(newest?.number ?? 0, isValid ? (this.#roll?.headNumber ?? 0) : 0);
    const isDue = !isValid || signed < this.#scheduledHead((status.finalised?.timestamp ?? 0) - 1);
    const headless = this.#arrears.heads.age(signed, isExpected && isDue ? signed + 1 : 0, elapsed());
    const withoutCrl = this.#timeWithExpiredCrl(isExpected && isValid);
    const uncalled = this.#arrears.calls.age(calls(), isExpected ? calls() + 1 : 0, elapsed());
    if (uncalled > MILLISECONDS.uncalled)
      return conditionOf("network", "it reaches the other members, but none of them reaches its registered address");
    if (this.#slowRolls > 1)
      return conditionOf("network", `its round trips to the other members take more than ${SLOW_SECONDS} s`);
    // A consortium's node sees a halt sooner, by the missing votes. New blocks disprove it: the node may be cut off.
    if (this.#chain.isHalted || (status.nodes?.isHalted === true && this.#chain.isQuiet)) {
      const quiet = Math.round(this.#chain.quietSeconds);
      return conditionOf(
        "halt",
        `the ledger has produced no block for ${quiet} s, so no revocation head can be signed`,
      );
    }
    if (headless > MILLISECONDS.head || signed < this.#headDueByClock()) {
      const problem = isValid ? "should have been replaced" : "has expired";
      return conditionOf("head", `revocation head ${signed} ${problem}, and no later one is signed`);
    }
    if (withoutCrl <= MILLISECONDS.head) return undefined;
    return conditionOf("head", `it has no valid CRL, although revocation head ${signed} is signed`);
  }

  /** Returns the milliseconds for which this validator has served an expired CRL although a new one was expected. */
  #timeWithExpiredCrl(isExpected: boolean): number {
    const { crlExpiry, clock, elapsed } = this.#options;
    const isExpired = (crlExpiry() ?? Infinity) <= seconds(clock);
    return this.#arrears.crls.age(0, isExpected && isExpired ? 1 : 0, elapsed());
  }

  /**
   * Returns the number of the last scheduled head that is overdue by the clock, on a consortium's ledger, whose blocks
   * are final at once. A block has the time of the votes for its parent, so the blocks of a ledger that stutters trail
   * the clock, and do not show that a head is late.
   */
  #headDueByClock(): number {
    const { status, clock } = this.#options;
    const { headSeconds = 0, finalityBlocks = 0 } = status.projection.genesis?.parameters ?? {};
    // A mesh that waits for several more blocks is always late by the clock.
    if (status.nodes === undefined || this.#roll === undefined || finalityBlocks > 1) return 0;
    const grace = Math.min(MILLISECONDS.head / 1_000, Number(headSeconds));
    return this.#scheduledHead(seconds(clock) - this.#roll.lead - grace - 1);
  }

  /** Returns the number of the last head that is scheduled at or before a time; 0 if this member has no head yet. */
  #scheduledHead(time: number): number {
    const { status, head } = this.#options;
    const [newest, parameters] = [head(), status.projection.genesis?.parameters];
    if (newest === undefined || parameters === undefined) return 0;
    const [tickSeconds, headSeconds] = [Number(parameters.tickSeconds), Number(parameters.headSeconds)];
    const tick = Math.max(0, tickAt({ start: newest.issued - newest.number * tickSeconds, tickSeconds }, time));
    return tick - (tick % (headSeconds / tickSeconds));
  }
}
