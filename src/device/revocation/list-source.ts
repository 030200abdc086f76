/**
 * Follows one CRL with little traffic (docs/protocol/agent.md). A check asks one mirror or member for the changes.
 * Since that server can withhold a newer list, f + 1 members confirm the result from time to time.
 * While a watch waits for changes, a check makes no request of its own.
 */
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { freshnessOfList, isListOverdue } from "../../base/statements/mesh-times.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { GatherError } from "../../committee/core/gather.js";
import type { Mesh } from "../mesh/mesh.js";
import { askMembers, fromMembers } from "../mesh/public-data.js";
import type { Question } from "../mesh/transport.js";
import { type FetchLimits, firstOf, orFromNearby } from "../nearby/nearby.js";
import { ListDownloads } from "./list-downloads.js";
import { type Verify, listQuestion } from "../../ca/client/list-question.js";
import { type Found, ListWatch } from "./list-watch.js";

/** How often f + 1 members may be asked to confirm a CRL within its freshness limit. */
const CONFIRMATIONS = 6;
/** A mirror's lists are confirmed this often even if they are new, since it could hide a change of the keys or the root. */
const MIRROR_SECONDS = 14_400;
/** The wait for a mirror before the next server is asked too. */
const MIRROR_MILLISECONDS = 3_000;
/** Limits each step of a confirmation, so that silent members cannot hold back a list that has arrived. */
const CONFIRMATION_MILLISECONDS = 10_000;

/** Returns the seconds between two confirmations of a list. */
function pauseOf(list: Uint8Array): number {
  return freshnessOfList(splitList(list)) / CONFIRMATIONS;
}

/** A check that is hours after the previous one. Its cost for validators is mostly that of new connections. */
export interface RareCheck {
  /** The member to which the device has a connection. */
  readonly seat: number | undefined;
}

export class ListSource {
  readonly #mesh: Mesh;
  readonly #downloads: ListDownloads;
  readonly #clock: Clock;
  readonly #path: string;
  readonly #limits: Required<FetchLimits>;
  /** The times of the last attempt at a confirmation and of the last success, in seconds since 1970. */
  #attempted = -Infinity;
  #confirmed = -Infinity;
  /** The issue time of the last list that a rare check has tried to confirm. */
  #doubted: number | undefined;
  #watch: ListWatch | undefined;

  constructor(
    { mesh, clock }: { readonly mesh: Mesh; readonly clock: Clock },
    path: string,
    limits: Required<FetchLimits>,
  ) {
    this.#mesh = mesh;
    this.#downloads = new ListDownloads(path);
    this.#clock = clock;
    this.#path = path;
    this.#limits = limits;
  }

  /**
   * Waits for changes of the list that `newest` returns, until `signal` is aborted. Returns at once if there is a
   * watch already, or if the device may depend on a neighbour, which has room for only a few connections.
   * @param onNews called when `newest` should be called without delay
   */
  async watch(verify: Verify, random: () => number, onNews: () => void, signal: AbortSignal): Promise<void> {
    const [mesh, clock, path, limits] = [this.#mesh, this.#clock, this.#path, this.#limits];
    if (this.#watch !== undefined || mesh.sources.nearby !== undefined) return;
    const downloads = this.#downloads;
    this.#watch = new ListWatch({ mesh, downloads, clock, random, path, limits, verify, pauseOf, onNews, signal });
    await this.#watch.ended();
    this.#watch = undefined;
  }

  /** See `ListWatch.confirms`. */
  confirms(mark: string): boolean {
    return this.#watch?.confirms(mark) === true;
  }

  /** Returns the newest list, DER. @throws GatherError, or the signal's reason */
  async newest(
    known: Uint8Array | undefined,
    verify: Verify,
    signal: AbortSignal | undefined,
    rare?: RareCheck,
  ): Promise<Uint8Array> {
    const list = await this.#newest(known, verify, signal, rare);
    this.#watch?.follow(list);
    return list;
  }

  async #newest(
    known: Uint8Array | undefined,
    verify: Verify,
    signal: AbortSignal | undefined,
    rare: RareCheck | undefined,
  ): Promise<Uint8Array> {
    const watched = this.#watch?.take(known);
    // An overdue list needs a confirmation, but no regular checks: those of a whole fleet would prolong an outage.
    const isTimely = watched !== undefined && (watched.isConfirmed === true || !this.#isOverdue(watched.list));
    const found = isTimely ? watched : await this.#fetch(watched?.list ?? known, verify, signal, rare?.seat);
    const isOlder = watched !== undefined && splitList(found.list).issued < splitList(watched.list).issued;
    const { list, isMirrored, isConfirmed = false } = isOlder ? watched : found;
    // A rare check has just asked a member for news, and can bear a list that is some minutes old.
    const isEnough = isConfirmed || rare !== undefined;
    if ((isEnough && !this.#isOverdue(list)) || !this.#needsConfirmation(list, isMirrored)) return list;
    if (rare !== undefined && !isMirrored) {
      // The check is repeated while the list is overdue, and members take turns. One request each is then enough.
      const { issued } = splitList(list);
      if (issued === this.#doubted) return list;
      this.#doubted = issued;
    }
    const { generation } = this.#mesh.trust;
    const confirmed = await this.#confirm(list, verify, signal);
    if (this.#mesh.trust.generation === generation) return confirmed;
    // The group keys were replaced meanwhile, so fetch the CRL again: a thief of the old keys could have signed it.
    return fromMembers(this.#mesh, listQuestion(this.#path, known, verify), { ...this.#limits, spare: 0 }, signal);
  }

  #fetch(
    known: Uint8Array | undefined,
    verify: Verify,
    signal: AbortSignal | undefined,
    seat: number | undefined,
  ): Promise<Found> {
    const [mesh, path, limits] = [this.#mesh, this.#path, this.#limits];
    const { mirrors = [], nearby } = mesh.sources;
    const first = seat === undefined ? undefined : new Set([seat]);
    const [question, fetching] = [this.#downloads.question(known, verify), { ...limits, spare: 0, first }];
    const members = (stop?: AbortSignal) => fromMembers(mesh, question, fetching, stop);
    const read = (list: Uint8Array): Uint8Array => (verify(list), list);
    const direct = async (stop: AbortSignal) => ({
      list: await (nearby && path === CA_PATH.crl
        ? orFromNearby(members, nearby, { path, read, limits }, stop)
        : members(stop)),
      isMirrored: false,
    });
    const mirrored = mirrors.map((mirror) => async (stop: AbortSignal) => ({
      list: await mirror.ask(question, limits, stop, (answer) => mesh.rootNews.note(0, answer)),
      isMirrored: true,
    }));
    return firstOf([...mirrored, direct], MIRROR_MILLISECONDS, signal, direct);
  }

  #needsConfirmation(list: Uint8Array, isMirrored: boolean): boolean {
    const [{ issued }, pause, now] = [splitList(list), pauseOf(list), seconds(this.#clock)];
    // Cap the pause: an attacker with replaced group keys could sign a CRL with an arbitrarily long lifetime.
    if (Math.abs(now - this.#attempted) < Math.min(pause, MIRROR_SECONDS)) return false;
    if (!isMirrored) return now - issued >= pause;
    return this.#isOverdue(list) || Math.abs(now - this.#confirmed) >= MIRROR_SECONDS;
  }

  #isOverdue(list: Uint8Array): boolean {
    return isListOverdue(splitList(list), seconds(this.#clock));
  }

  /** Returns the newest list of f + 1 members, or of as many as answer in time. */
  async #confirm(list: Uint8Array, verify: Verify, signal: AbortSignal | undefined): Promise<Uint8Array> {
    const mesh = this.#mesh;
    let newest = list;
    const question: Question<true> = async (get) => {
      const found = await listQuestion(this.#path, list, verify)(get);
      if (splitList(found).issued > splitList(newest).issued) newest = found;
      return true;
    };
    const ask = (stop: AbortSignal) =>
      askMembers(mesh, mesh.quorum.f + 1, question, { ...this.#limits, spare: 0 }, stop);
    this.#attempted = seconds(this.#clock);
    let isAnswered = await briefly(ask, signal);
    // The members that the device knows may all have left the committee.
    if ((!isAnswered || this.#isOverdue(newest)) && (await briefly((stop) => mesh.refresh([], stop), signal)))
      isAnswered = await briefly(ask, signal);
    if (isAnswered) this.#confirmed = this.#attempted;
    return newest;
  }
}

/** Returns false if too few members answer in time. */
async function briefly(
  work: (stop: AbortSignal) => Promise<boolean>,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const late = AbortSignal.timeout(CONFIRMATION_MILLISECONDS);
  try {
    return await work(signal ? AbortSignal.any([signal, late]) : late);
  } catch (error) {
    signal?.throwIfAborted();
    if (late.aborted || error instanceof GatherError) return false;
    throw error;
  }
}
