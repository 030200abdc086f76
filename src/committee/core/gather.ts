/**
 * Requests parts of one swarm signature from members of the committee until enough valid ones arrived: the nearest
 * members first and in parallel, the next one as soon as one fails, sends an invalid part or takes too long. No input
 * or output: `ask` contacts a member and verifies its response.
 */
import { isQuorumLost } from "./lost-quorum.js";
export interface GatherOptions<Member, Part> {
  /** The members, in the order in which they are contacted. */
  readonly members: readonly Member[];
  /** Number of valid parts required. */
  readonly needed: number;
  /** Members contacted initially beyond the required number, so that one slow member costs nothing. */
  readonly spare?: number;
  /** Contacts one member; rejects with the reason if it is unavailable, refuses, or sends an invalid part. */
  readonly ask: (member: Member, signal: AbortSignal) => Promise<Part>;
  /**
   * Verifies the required number of parts together, and returns the senders of invalid ones with their errors. These
   * count as failures, and the next members are contacted.
   */
  readonly findInvalid?: (parts: readonly MemberPart<Member, Part>[]) => readonly MemberFailure<Member>[];
  /**
   * Milliseconds without a response after which the next member is contacted as well; the slow one may still respond. They can differ
   * for each member.
   */
  readonly patienceMilliseconds?: number | ((member: Member) => number);
  /** Returns whether an error makes requests to further members pointless, such as an invalid request. */
  readonly isFinal?: (error: unknown) => boolean;
  readonly signal?: AbortSignal;
}

export interface MemberPart<Member, Part> {
  readonly member: Member;
  readonly part: Part;
}

export interface MemberFailure<Member> {
  readonly member: Member;
  readonly error: unknown;
}

export interface Gathered<Member, Part> {
  readonly parts: readonly MemberPart<Member, Part>[];
  readonly failures: readonly MemberFailure<Member>[];
}

/** Number of different reasons in an error's message. */
const REASONS_TOLD = 2;

/** Too few members sent a valid part. `failures` contains the errors of the others. */
export class GatherError<Member> extends Error {
  readonly failures: readonly MemberFailure<Member>[];
  readonly good: number;
  readonly needed: number;

  constructor(good: number, needed: number, failures: readonly MemberFailure<Member>[]) {
    // A lost quorum comes first, since it explains the other errors.
    const messages = failures
      .toSorted((a, b) => Number(isQuorumLost(b.error)) - Number(isQuorumLost(a.error)))
      .map(({ error }) => (error instanceof Error ? error.message : String(error)));
    const reasons = [...new Set(messages)];
    // A short sentence for people; `failures` has all reasons.
    const [told, left] = [reasons.slice(0, REASONS_TOLD), reasons.length - REASONS_TOLD];
    const others = left > 0 ? [...told, `and ${left} more`] : told;
    super(
      `${good} of the ${needed} required members sent a valid part; errors of others: ${others.join("; ") || "none"}`,
    );
    this.name = "GatherError";
    this.failures = failures;
    this.good = good;
    this.needed = needed;
  }
}

const DEFAULT_SPARE = 1;
const DEFAULT_PATIENCE_MILLISECONDS = 1_500;

/**
 * Collects `needed` valid parts. Once success is impossible, no further members are contacted, but pending requests get
 * another `patienceMilliseconds`: callers can trust an error only if more than f members report it.
 * @throws GatherError, or the abort reason of `signal`
 */
export function gather<Member, Part>(options: GatherOptions<Member, Part>): Promise<Gathered<Member, Part>> {
  const { members, needed, ask, findInvalid = () => [], isFinal = () => false, signal } = options;
  const { patienceMilliseconds: patience = DEFAULT_PATIENCE_MILLISECONDS } = options;
  let parts: MemberPart<Member, Part>[] = [];
  const failures: MemberFailure<Member>[] = [];
  const stop = new AbortController();
  const timers = new Set<ReturnType<typeof setTimeout>>();

  return new Promise((resolve, reject) => {
    let next = 0;
    let asked = 0;
    let settled = false;
    let isHopeless = false;

    const finish = (act: () => void): void => {
      if (settled) return;
      settled = true;
      for (const timer of timers) clearTimeout(timer);
      signal?.removeEventListener("abort", onAbort);
      // Abort only if requests are pending, because creating the abort error is slow.
      if (asked > 0) stop.abort();
      act();
    };
    const onAbort = (): void => finish(() => reject(signal?.reason as Error));
    const giveUp = (): void => finish(() => reject(new GatherError(parts.length, needed, failures)));
    const later = (milliseconds: number, work: () => void): ReturnType<typeof setTimeout> => {
      const timer = setTimeout(() => {
        timers.delete(timer);
        work();
      }, milliseconds);
      timers.add(timer);
      return timer;
    };

    const fail = (failure: MemberFailure<Member>): void => {
      failures.push(failure);
      if (isFinal(failure.error)) return giveUp();
      if (!isHopeless && members.length - failures.length < needed) {
        isHopeless = true;
        later(typeof patience === "function" ? DEFAULT_PATIENCE_MILLISECONDS : patience, giveUp);
      }
      if (isHopeless && asked === 0) giveUp();
      else startNext();
    };

    const complete = (): void => {
      let invalid: readonly MemberFailure<Member>[];
      try {
        invalid = findInvalid(parts);
      } catch (error) {
        return finish(() => reject(error as Error));
      }
      if (invalid.length === 0) return finish(() => resolve({ parts, failures }));
      parts = parts.filter(({ member }) => !invalid.some((failure) => failure.member === member));
      for (const failure of invalid) fail(failure);
    };

    const startNext = (): void => {
      const member = members[next];
      if (settled || isHopeless || member === undefined) return;
      next += 1;
      asked += 1;
      // The wait begins after the request, so that a caller that times the request also finds it late.
      const answer = ask(member, stop.signal);
      const timer = later(typeof patience === "function" ? patience(member) : patience, startNext);
      const answered = (): boolean => {
        clearTimeout(timer);
        timers.delete(timer);
        asked -= 1;
        return !settled;
      };
      answer.then(
        (part) => {
          if (!answered()) return;
          parts.push({ member, part });
          if (parts.length >= needed) complete();
          else if (isHopeless && asked === 0) giveUp();
        },
        (error: unknown) => {
          if (answered()) fail({ member, error });
        },
      );
    };

    if (signal?.aborted === true) return onAbort();
    signal?.addEventListener("abort", onAbort, { once: true });
    if (members.length < needed) return finish(() => reject(new GatherError<Member>(0, needed, [])));
    const first = Math.min(members.length, needed + (options.spare ?? DEFAULT_SPARE));
    for (let i = 0; i < first; i++) startNext();
  });
}
