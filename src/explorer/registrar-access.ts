/** Shares one recent view of a registrar's private data between requests. */
import type { FleetAnswers } from "../fleet/answers/answers.js";
import { type Labels, asLabel } from "./labels.js";

/** Runs `work` with a fresh view of the registrar's data. */
export type WithAnswers = (work: (answers: FleetAnswers) => Promise<void>) => Promise<void>;

/**
 * Seconds for which requests share one view of the registrar's data. Building it queries the validators, which open
 * pages should not keep busy.
 */
const SHARED_SECONDS = 10;
/** Slow results are cached longer, so that querying a large fleet takes at most a fifth of the time. */
const KEPT_PER_SECOND_OF_WORK = 5;

interface Snapshot {
  readonly answers: Promise<FleetAnswers>;
  /** Resolves once this view of the registrar's data has been released and closed. */
  readonly closed: Promise<void>;
  readonly release: () => void;
  readonly opened: number;
  /** Duration of the longest request. */
  longest: number;
  users: number;
}

export function fleetLabelsOf(answers: FleetAnswers): Labels {
  return new Map([...answers.fleetNames()].map(([fleet, name]) => [`fleet ${fleet}`, asLabel(name)]));
}

export class RegistrarAccess {
  /** The fleets' names in the last view that was opened, for answers that must not wait for the registrar's data. */
  fleetLabels: Labels = new Map();
  readonly #withAnswers: WithAnswers;
  readonly #now: () => number;
  #current: Snapshot | undefined;

  /** @param now seconds */
  constructor(withAnswers: WithAnswers, now: () => number = () => performance.now() / 1000) {
    this.#withAnswers = withAnswers;
    this.#now = now;
  }

  /**
   * Runs `work` with a recent view of the registrar's data. It stays in memory, and is never written to the explorer's
   * folder.
   */
  async use<T>(work: (answers: FleetAnswers) => Promise<T>): Promise<T> {
    const begun = this.#now();
    const snapshot = this.#recent(begun);
    snapshot.users++;
    try {
      return await work(await snapshot.answers);
    } finally {
      snapshot.longest = Math.max(snapshot.longest, this.#now() - begun);
      if (--snapshot.users === 0 && snapshot !== this.#current) snapshot.release();
    }
  }

  async close(): Promise<void> {
    const last = this.#current;
    this.#current = undefined;
    last?.release();
    await last?.closed;
  }

  #recent(now: number): Snapshot {
    const last = this.#current;
    if (last !== undefined && now < last.opened + SHARED_SECONDS + KEPT_PER_SECOND_OF_WORK * last.longest) return last;
    if (last?.users === 0) last.release();
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    let closed = released;
    const answers = new Promise<FleetAnswers>((resolve, reject) => {
      closed = this.#withAnswers((opened) => {
        this.fleetLabels = fleetLabelsOf(opened);
        resolve(opened);
        return released;
      }).catch(reject);
    });
    this.#current = { answers, closed, release, opened: now, longest: 0, users: 0 };
    return this.#current;
  }
}
