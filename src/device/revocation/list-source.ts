/**
 * Follows one CRL with little traffic (docs/protocol/agent.md). A check asks one mirror or member for the changes.
 * Since that server can withhold a newer list, f + 1 members confirm the result from time to time.
 */
import { DER } from "../../base/encoding/der.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { nativeSha256 } from "../../base/runtime/sha256.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { SINCE, applyListChanges, listName, splitList } from "../../ca/core/x509/list-changes.js";
import { GatherError } from "../../committee/core/gather.js";
import type { Mesh } from "../mesh/mesh.js";
import { askMembers, fromMembers } from "../mesh/public-data.js";
import type { Question } from "../mesh/transport.js";
import { type FetchLimits, firstOf, orFromNearby } from "../nearby/nearby.js";

/**
 * Limits how often f + 1 members are asked to confirm the CRL. With the default CRL lifetime, that is at most every ten
 * minutes.
 */
export const CONFIRMATIONS_PER_LIFETIME = 6;
/** A mirror's lists are confirmed this often even if they are new, since it could hide a change of the keys or the root. */
const MIRROR_SECONDS = 14_400;
/** The wait for a mirror before the next server is asked too. */
const MIRROR_MILLISECONDS = 3_000;
/** Limits each step of a confirmation, so that silent members cannot hold back a list that has arrived. */
const CONFIRMATION_MILLISECONDS = 10_000;

/** Throws a Refusal for a list that is invalid, expired, or older than one that the device has seen. */
type Verify = (list: Uint8Array) => unknown;

/** Asks for the changes since `known`, and for the whole list if the server does not have them. */
export function listQuestion(path: string, known: Uint8Array | undefined, verify: Verify): Question<Uint8Array> {
  const verified = (list: Uint8Array): Uint8Array => (verify(list), list);
  return async (get) => {
    if (known === undefined) return verified(await get(path));
    const parts = splitList(known);
    const answer = await get(`${path}?${SINCE}=${listName(parts, nativeSha256)}`);
    // Static mirrors and older validators ignore `since`, and send the whole CRL in DER.
    if (answer[0] === DER.sequence) return verified(answer);
    if (answer.length === 0) return verified(known);
    return verified(applyListChanges(parts.entries, answer) ?? (await get(path)));
  };
}

export class ListSource {
  readonly #mesh: Mesh;
  readonly #clock: Clock;
  readonly #path: string;
  readonly #limits: FetchLimits;
  /** The times of the last attempt at a confirmation and of the last success, in seconds since 1970. */
  #attempted = -Infinity;
  #confirmed = -Infinity;

  constructor({ mesh, clock }: { readonly mesh: Mesh; readonly clock: Clock }, path: string, limits: FetchLimits) {
    this.#mesh = mesh;
    this.#clock = clock;
    this.#path = path;
    this.#limits = limits;
  }

  /** Returns the newest list, DER. @throws GatherError, or the signal's reason */
  async newest(known: Uint8Array | undefined, verify: Verify, signal: AbortSignal | undefined): Promise<Uint8Array> {
    const [mesh, path, limits] = [this.#mesh, this.#path, this.#limits];
    const { mirrors = [], nearby } = mesh.sources;
    const question = listQuestion(path, known, verify);
    const members = (stop?: AbortSignal) => fromMembers(mesh, question, { ...limits, spare: 0 }, stop);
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
    const { list, isMirrored } = await firstOf([...mirrored, direct], MIRROR_MILLISECONDS, signal, direct);
    if (!this.#needsConfirmation(list, isMirrored)) return list;
    const { generation } = mesh.trust;
    const confirmed = await this.#confirm(list, verify, signal);
    // If the group keys were replaced meanwhile, fetch the CRL again: a thief of the old keys could have signed it.
    return mesh.trust.generation === generation ? confirmed : members(signal);
  }

  #needsConfirmation(list: Uint8Array, isMirrored: boolean): boolean {
    const [{ issued, expires }, now] = [splitList(list), seconds(this.#clock)];
    const pause = (expires - issued) / CONFIRMATIONS_PER_LIFETIME;
    // Cap the pause: an attacker with replaced group keys could sign a CRL with an arbitrarily long lifetime.
    if (Math.abs(now - this.#attempted) < Math.min(pause, MIRROR_SECONDS)) return false;
    if (!isMirrored) return now - issued >= pause;
    return this.#isOverdue(list) || Math.abs(now - this.#confirmed) >= MIRROR_SECONDS;
  }

  /**
   * Whether half of a CRL's lifetime is over. With the default parameters of every chain, a newer CRL exists by then.
   */
  #isOverdue(list: Uint8Array): boolean {
    const { issued, expires } = splitList(list);
    return seconds(this.#clock) >= (issued + expires) / 2;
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
