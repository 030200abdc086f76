/**
 * Waits for changes of a CRL (docs/protocol/agent.md, section 4): at mirrors, or else at f + 1 members at once, so
 * that f silent or lying ones delay nothing. Each *lane* repeats one request that its server holds until it has news.
 * The watch only saves requests. Whenever a lane does not work, `take` lets the device ask as it does without one.
 */
import { once } from "node:events";

import { Refusal } from "../../base/encoding/refusal.js";
import { type Clock, pause, seconds } from "../../base/runtime/clock.js";
import { backoff } from "../../base/runtime/retry.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import type { ListDownloads } from "./list-downloads.js";
import { type Verify, listQuestion } from "../../ca/client/list-question.js";
import { WAIT_SECONDS, type WaitAnswer, type WaitServer, type WaitServerOptions, waitServers } from "./wait-servers.js";

/** A wait whose silence proves nothing, and the time after which it counts as lost. A check then fits into the minute. */
export const SHORT_WAIT = { seconds: 45, lostAfter: 50 } as const;
/** The bounds of a pause for Retry-After, in seconds, and the largest part that is added at random. */
export const PUT_OFF = { least: 5, most: 240, jitter: 0.2 } as const;
/** A wait at a member ends after this part of the pause between confirmations, so that its answer can replace one. */
const PART_OF_PAUSE = 0.9;
/** An answer without a newer list counts as held after this time, or after half of a shorter wait. */
const HELD_SECONDS = 20;
/** A mirror that hangs looks like one without news, so only a wait at a second one avoids the delay. */
const MIRRORS_AT_ONCE = 2;
/** The rest of a lane whose server has failed or does not hold requests. */
export const REST = { firstMilliseconds: 60_000, longestMilliseconds: 3_600_000 } as const;
/** Spreads the requests of devices that lose their last server at the same moment. */
const SPREAD_MILLISECONDS = 5_000;

export interface Found {
  readonly list: Uint8Array;
  readonly isMirrored: boolean;
  /** Whether f + 1 members have recently shown that they have no newer list. */
  readonly isConfirmed?: boolean;
}

export interface WatchOptions extends WaitServerOptions {
  readonly clock: Clock;
  readonly random: () => number;
  readonly path: string;
  readonly downloads: ListDownloads;
  readonly verify: Verify;
  /** Returns the seconds between two confirmations of a list. */
  readonly pauseOf: (list: Uint8Array) => number;
  /** Called when a newer list or other news has arrived, or a wait is lost. */
  readonly onNews: () => void;
}

interface Lane {
  server?: WaitServer | undefined;
  /** The time of its server's last answer, if that was held, new or put off, in seconds since 1970. */
  answered?: number | undefined;
  mark?: unknown;
}

const issuedOf = (list: Uint8Array): number => splitList(list).issued;

export class ListWatch {
  readonly #options: WatchOptions;
  readonly #isMirrored: boolean;
  readonly #lanes: Lane[] = [];
  /** The names of servers that have failed, the latest last. */
  #failed: readonly string[] = [];
  /** The device's list, and a newer one that has arrived. */
  #list: Uint8Array | undefined;
  #arrived: Uint8Array | undefined;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#isMirrored = (options.mesh.sources.mirrors?.length ?? 0) > 0;
  }

  async ended(): Promise<void> {
    const { signal } = this.#options;
    if (!signal.aborted) await once(signal, "abort");
  }

  /** Notes the device's verified list, and starts the lanes that are missing. */
  follow(list: Uint8Array): void {
    this.#list = list;
    if (this.#arrived !== undefined && issuedOf(this.#arrived) <= issuedOf(list)) this.#arrived = undefined;
    while (this.#lanes.length < this.#needed) {
      const lane: Lane = {};
      this.#lanes.push(lane);
      void this.#run(lane);
    }
  }

  /** Returns a valid list if one has arrived that is newer than `known`, or if the lanes would have brought one. */
  take(known: Uint8Array | undefined): Found | undefined {
    const [arrived, isMirrored] = [this.#arrived, this.#isMirrored];
    if (known === undefined) return undefined;
    const list = arrived !== undefined && issuedOf(arrived) > issuedOf(known) ? arrived : known;
    // The device can lack the list of the lanes after a recovery, or if its stored list is damaged.
    const isWorking = this.#isWorking(list) && issuedOf(list) >= issuedOf(this.#list ?? list);
    if (list === known && !isWorking) return undefined;
    try {
      this.#options.verify(list);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.#arrived = undefined;
      return undefined;
    }
    return { list, isMirrored, isConfirmed: isWorking && !isMirrored };
  }

  /** Whether f + 1 members have sent this `LIST_HEADER`, and would report another one. */
  confirms(mark: string): boolean {
    const lanes = this.#lanes.filter((lane) => lane.mark === mark);
    return this.#list !== undefined && this.#isWorking(this.#list, lanes);
  }

  get #newest(): Uint8Array {
    return this.#arrived ?? (this.#list as Uint8Array);
  }

  get #needed(): number {
    const { mesh } = this.#options;
    return this.#isMirrored ? Math.min(MIRRORS_AT_ONCE, this.#servers().length) : mesh.quorum.f + 1;
  }

  /** Whether enough of the current servers have answered within a wait and a little more. */
  #isWorking(list: Uint8Array, lanes = this.#lanes): boolean {
    const [now, longest] = [seconds(this.#options.clock), this.#waitSeconds(list) / PART_OF_PAUSE];
    const names = new Set(this.#servers().map(({ name }) => name));
    const working = lanes.filter(
      ({ server, answered = Infinity }) => server && names.has(server.name) && Math.abs(now - answered) <= longest,
    );
    return working.length >= this.#needed;
  }

  #waitSeconds(list: Uint8Array): number {
    if (this.#isMirrored) return WAIT_SECONDS;
    return Math.max(1, Math.min(WAIT_SECONDS, Math.floor(PART_OF_PAUSE * this.#options.pauseOf(list))));
  }

  async #run(lane: Lane): Promise<void> {
    const { clock, random, onNews, signal } = this.#options;
    for (let failures = 0; !signal.aborted; failures++) {
      // The regular check meets the same error, and reports it.
      await this.#wait(lane).catch(() => undefined);
      const { server, answered } = lane;
      [lane.server, lane.answered] = [undefined, undefined];
      if (server !== undefined) this.#failed = [...this.#failed.filter((name) => name !== server.name), server.name];
      if (answered !== undefined) failures = 0;
      if (answered !== undefined && this.#lanes.every((other) => other.answered === undefined)) {
        await pause(SPREAD_MILLISECONDS * random(), signal, clock);
        onNews();
      }
      await pause(backoff(failures, REST, random()), signal, clock);
    }
  }

  /** Repeats the request to one server for as long as that holds it, and is one of the device's servers. */
  async #wait(lane: Lane): Promise<void> {
    const { clock, onNews, signal } = this.#options;
    const servers = this.#servers();
    this.#failed = this.#failed.filter((name) => servers.some((one) => one.name === name));
    const [server] = servers
      .filter(({ name }) => !this.#lanes.some((other) => other.server?.name === name))
      .toSorted((a, b) => this.#failed.indexOf(a.name) - this.#failed.indexOf(b.name));
    if (server === undefined) return;
    lane.server = server;
    let [known, isLong, wasIdle] = [this.#newest, false, false];
    while (this.#servers().some(({ name }) => name === server.name)) {
      const begun = clock.now();
      const waitSeconds = Math.min(this.#waitSeconds(known), isLong ? Infinity : SHORT_WAIT.seconds);
      const ended = new AbortController();
      if (!isLong) void this.#noteLoss(lane, ended.signal);
      const { list, allowsLongWait, retryAfter, mark } = await this.#ask(server, known, waitSeconds).finally(() =>
        ended.abort(),
      );
      const isHeld = Math.abs(clock.now() - begun) >= 1000 * Math.min(HELD_SECONDS, waitSeconds / 2);
      const isNew = issuedOf(list) > issuedOf(this.#newest);
      if (isNew) this.#arrived = list;
      // A new root or chain, or another signature of the same list, explains one early answer, but not two in a row.
      const isIdle = !isHeld && retryAfter === undefined && issuedOf(list) <= issuedOf(known);
      const isWorking = lane.answered !== undefined;
      if (isIdle && (wasIdle || (!isWorking && Buffer.compare(list, known) === 0))) return;
      if (isNew || (isWorking && (isIdle || mark !== lane.mark))) onNews();
      [known, isLong, wasIdle] = [list, allowsLongWait === true, isIdle];
      [lane.answered, lane.mark] = [seconds(clock), mark];
      if (retryAfter === undefined) continue;
      await clock.sleep(1000 * this.#putOffSeconds(retryAfter), signal);
      // Nothing is known about the next connection.
      [known, isLong] = [this.#newest, false];
    }
  }

  /** Waits once, and returns the server's verified list. Lanes take turns for whatever the answer has left out. */
  async #ask(server: WaitServer, known: Uint8Array, waitSeconds: number) {
    const { path, verify, downloads } = this.#options;
    let answer: WaitAnswer | undefined;
    const list = await listQuestion(
      path,
      known,
      verify,
    )(async (asked) => {
      if (asked === path) return downloads.question(this.#newest, verify)(server.get);
      answer = await server.wait(asked, waitSeconds);
      return answer.body;
    });
    return { ...answer, list };
  }

  /** Lets the device ask if a short wait has not ended in time. The request goes on, since it may only be slow. */
  async #noteLoss(lane: Lane, ended: AbortSignal): Promise<void> {
    const { clock, onNews } = this.#options;
    await pause(1000 * SHORT_WAIT.lostAfter, ended, clock);
    if (ended.aborted || lane.answered === undefined) return;
    lane.answered = undefined;
    onNews();
  }

  /** The pause is no longer than a wait, so that the next answer can replace a confirmation. */
  #putOffSeconds(retryAfter: number): number {
    const { least, most, jitter } = PUT_OFF;
    const longest = Math.min(most, this.#waitSeconds(this.#newest)) / (1 + jitter);
    return Math.min(Math.max(retryAfter, least), longest) * (1 + jitter * this.#options.random());
  }

  #servers(): WaitServer[] {
    return waitServers(this.#options);
  }
}
