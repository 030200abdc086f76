/**
 * Waits for changes of a CRL (docs/protocol/agent.md, section 4): at mirrors, or else at f + 1 members at once, so
 * that f silent or lying ones delay nothing. Each *lane* repeats one request that its server holds until it has news.
 * The watch only saves requests. Whenever a lane does not work, `take` lets the device ask as it does without one.
 */
import { once } from "node:events";

import { bytesToHex } from "@noble/hashes/utils.js";

import { Refusal } from "../../base/encoding/refusal.js";
import { type Clock, pause, seconds } from "../../base/runtime/clock.js";
import { backoff } from "../../base/runtime/retry.js";
import { WAIT, splitList } from "../../ca/core/x509/list-changes.js";
import type { Mesh } from "../mesh/mesh.js";
import type { FetchLimits } from "../nearby/nearby.js";
import { type Verify, listQuestion } from "../../ca/client/list-question.js";

/** The longest wait is shorter than the five minutes after which many proxies close a silent connection. */
const WAIT_SECONDS = 270;
/** A wait at a member ends after this part of the pause between confirmations, so that its answer can replace one. */
const PART_OF_PAUSE = 0.9;
/** An answer without a newer list counts as held after this time, or after half of a shorter wait. */
const HELD_SECONDS = 20;
/** A mirror that hangs looks like one without news, so only a wait at a second one avoids the delay. */
const MIRRORS_AT_ONCE = 2;
/** The rest of a lane whose server has failed or does not hold requests. */
const REST = { firstMilliseconds: 60_000, longestMilliseconds: 3_600_000 } as const;
/** Spreads the requests of devices that lose their last server at the same moment. */
const SPREAD_MILLISECONDS = 5_000;

export interface Found {
  readonly list: Uint8Array;
  readonly isMirrored: boolean;
  /** Whether f + 1 members have recently shown that they have no newer list. */
  readonly isConfirmed?: boolean;
}

export interface WatchOptions {
  readonly mesh: Mesh;
  readonly clock: Clock;
  readonly random: () => number;
  readonly path: string;
  readonly limits: Required<FetchLimits>;
  readonly verify: Verify;
  /** Returns the seconds between two confirmations of a list. */
  readonly pauseOf: (list: Uint8Array) => number;
  /** Called when a newer list has arrived, or the last lane has failed. */
  readonly onNews: () => void;
  readonly signal: AbortSignal;
}

interface Server {
  readonly name: string;
  get(path: string, waitSeconds: number): Promise<Uint8Array>;
}

interface Lane {
  server?: Server | undefined;
  /** The time of its server's last answer, if that was held or new, in seconds since 1970. */
  answered?: number | undefined;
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

  get #needed(): number {
    const { mesh } = this.#options;
    return this.#isMirrored ? Math.min(MIRRORS_AT_ONCE, this.#servers().length) : mesh.quorum.f + 1;
  }

  /** Whether enough of the current servers have answered within a wait and a little more. */
  #isWorking(list: Uint8Array): boolean {
    const [now, longest] = [seconds(this.#options.clock), this.#waitSeconds(list) / PART_OF_PAUSE];
    const names = new Set(this.#servers().map(({ name }) => name));
    const working = this.#lanes.filter(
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
    const { clock, path, verify, onNews } = this.#options;
    const servers = this.#servers();
    this.#failed = this.#failed.filter((name) => servers.some((one) => one.name === name));
    const [server] = servers
      .filter(({ name }) => !this.#lanes.some((other) => other.server?.name === name))
      .toSorted((a, b) => this.#failed.indexOf(a.name) - this.#failed.indexOf(b.name));
    if (server === undefined) return;
    lane.server = server;
    let known = this.#list as Uint8Array;
    while (this.#servers().some(({ name }) => name === server.name)) {
      const [begun, waitSeconds] = [clock.now(), this.#waitSeconds(known)];
      const found = await listQuestion(path, known, verify)((asked) => server.get(asked, waitSeconds));
      const isHeld = Math.abs(clock.now() - begun) >= 1000 * Math.min(HELD_SECONDS, waitSeconds / 2);
      if (issuedOf(found) > issuedOf(this.#arrived ?? (this.#list as Uint8Array))) {
        this.#arrived = found;
        onNews();
      }
      if (!isHeld && issuedOf(found) <= issuedOf(known)) return;
      [known, lane.answered] = [found, seconds(clock)];
    }
  }

  /** Returns the mirrors, or else the members, the nearest first. */
  #servers(): Server[] {
    const { mesh, path: whole, limits, signal } = this.#options;
    const held = (waitSeconds: number): FetchLimits => ({
      ...limits,
      timeoutMilliseconds: limits.timeoutMilliseconds + 1000 * waitSeconds,
    });
    if (this.#isMirrored) {
      return (mesh.sources.mirrors ?? []).map((mirror, i) => ({
        name: String(i),
        get: (path, waitSeconds) =>
          mirror.get(path, path === whole ? limits : { ...held(waitSeconds), waitSeconds }, signal, (answer) =>
            mesh.rootNews.note(0, answer),
          ),
      }));
    }
    return mesh.nearestFirst(mesh.committee.members.filter(({ endpoint }) => endpoint !== "")).map((member) => ({
      name: `${member.endpoint} ${bytesToHex(member.tlsPin)}`,
      async get(path, waitSeconds) {
        const waiting = path !== whole && {
          path: `${path}&${WAIT}=${waitSeconds}`,
          ...held(waitSeconds),
          isHeld: true,
        };
        return (await mesh.request(member, { method: "GET", path, ...limits, ...waiting, signal })).body;
      },
    }));
  }
}
