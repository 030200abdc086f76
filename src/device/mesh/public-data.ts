/** Fetches data that a device verifies itself, and can therefore take from members, mirrors or neighbours. */
import { RemoteError } from "../../base/net/error-body.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { GatherError, type GatherOptions, type Gathered } from "../../committee/core/gather.js";
import { type FetchLimits, orFromNearby } from "../nearby/nearby.js";
import type { ClientAnswer, ClientRequest } from "../../base/net/client.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import type { MeshOptions } from "./mesh-options.js";
import type { Question } from "./transport.js";

/** The part of `Mesh` with which public data is fetched. */
export interface Servers {
  readonly sources: Pick<MeshOptions, "nearby" | "mirrors">;
  ask<Part>(
    needed: number,
    ask: (member: CommitteeMember, signal: AbortSignal) => Promise<Part>,
    options: { signal: AbortSignal | undefined; gathering?: { spare: number } } & Pick<Fetching, "first" | "last"> &
      Pick<GatherOptions<CommitteeMember, Part>, "findInvalid">,
  ): Promise<Gathered<CommitteeMember, Part>>;
  request(member: CommitteeMember, request: ClientRequest): Promise<ClientAnswer>;
  refresh(endpoints: readonly string[], signal?: AbortSignal): Promise<boolean>;
}

export interface Fetching extends FetchLimits {
  /** The number of members that are asked in addition. Cancelling such a request closes its connection. */
  readonly spare?: number | undefined;
  /** Seats that are asked before all others. */
  readonly first?: ReadonlySet<number> | undefined;
  /** Seats that are asked only after all others, which are asked in random order. */
  readonly last?: ReadonlySet<number> | undefined;
  /** Called with each answer of a member, before it is verified. @param roundTrip in milliseconds */
  readonly onAnswer?: (member: CommitteeMember, answer: ClientAnswer, roundTrip: number) => void;
}

/** Returns the first of `needed` valid answers. @throws GatherError, or the signal's reason */
export async function askMembers<T>(
  mesh: Servers,
  needed: number,
  question: Question<T>,
  { spare, first, last, onAnswer, ...limits }: Fetching,
  signal: AbortSignal | undefined,
): Promise<T> {
  const { parts } = await mesh.ask(
    needed,
    (member, stop) =>
      question(async (path, onBegun) => {
        const sent = performance.now();
        const answer = await mesh.request(member, { method: "GET", path, onBegun, signal: stop, ...limits });
        onAnswer?.(member, answer, performance.now() - sent);
        return answer.body;
      }),
    { signal, first, last, ...(spare !== undefined && { gathering: { spare } }) },
  );
  return (parts[0] as { part: T }).part;
}

/**
 * Returns the first valid answer of any member. If no member has one, members of a newer list are asked: a device that
 * was offline for many epochs may only know members that are gone, or whose certificate or keys are outdated. Members
 * that sent a Retry-After are asked once more after that time.
 * @throws GatherError, or the signal's reason
 */
export async function fromMembers<T>(
  mesh: Servers,
  question: Question<T>,
  fetching: Fetching,
  signal: AbortSignal | undefined,
): Promise<T> {
  try {
    return await askMembers(mesh, 1, question, fetching, signal);
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    const isNewer = await mesh.refresh([], signal);
    if (!isNewer && !error.failures.some((failure) => isPutOff(failure.error))) throw error;
    return askMembers(mesh, 1, question, fetching, signal);
  }
}

function isPutOff(error: unknown): boolean {
  return error instanceof RemoteError && error.retryAfter !== undefined;
}

/** Asks one mirror after the other, and returns the first result that is not undefined. */
export async function fromMirrors<T>(
  mesh: Servers,
  question: Question<T | undefined>,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  for (const mirror of mesh.sources.mirrors ?? []) {
    const result = await mirror.ask(question, {}, signal).catch(() => void signal?.throwIfAborted());
    if (result !== undefined) return result;
  }
  return undefined;
}

const MIRRORED: ReadonlySet<string> = new Set([CA_PATH.drlHead, CA_PATH.authority, CA_PATH.link]);

/** Asks members, servers nearby if members fail or are slow, and mirrors last. @throws as `fromMembers` */
export async function fetchPublic<T>(
  mesh: Servers,
  path: string,
  read: (body: Uint8Array) => T,
  fetching: Fetching,
  signal: AbortSignal | undefined,
): Promise<T> {
  const { nearby } = mesh.sources;
  const question: Question<T> = async (get) => read(await get(path));
  const members = (stop?: AbortSignal): Promise<T> => fromMembers(mesh, question, fetching, stop);
  try {
    return await (nearby ? orFromNearby(members, nearby, { path, read, limits: fetching }, signal) : members(signal));
  } catch (error) {
    const isMirrored = error instanceof GatherError && MIRRORED.has(path);
    const mirrored = isMirrored ? await fromMirrors(mesh, question, signal) : undefined;
    if (mirrored === undefined) throw error;
    return mirrored;
  }
}
