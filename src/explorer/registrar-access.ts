/**
 * Access to a registrar's private data. Every user of the machine can reach a port on loopback, so a request also needs
 * the key that the explorer printed. Pages send it as a header: a cookie would go to all other ports of the host too.
 */
import { randomBytes } from "node:crypto";

import { equalBytes } from "../base/crypto/bytes.js";
import type { FleetAnswers } from "../ca/client/registrar/answers/answers.js";

/** Runs `work` with new answers of the registrar. */
export type WithAnswers = (work: (answers: FleetAnswers) => Promise<void>) => Promise<void>;

/** Seconds for which requests share one set of answers, so that open pages do not keep the validators busy. */
const SHARED_SECONDS = 10;
/** Answers that took long are kept longer: large fleets then take at most a fifth of the time. */
const KEPT_PER_SECOND_OF_WORK = 5;

interface Snapshot {
  readonly answers: Promise<FleetAnswers>;
  /** Resolves when it is closed, after `release`. */
  readonly closed: Promise<void>;
  readonly release: () => void;
  readonly opened: number;
  /** Duration of the longest request. */
  longest: number;
  users: number;
}

export class RegistrarAccess {
  /** New with each start. */
  readonly key = randomBytes(24).toString("base64url");
  readonly #withAnswers: WithAnswers;
  readonly #now: () => number;
  #current: Snapshot | undefined;

  /** @param now seconds */
  constructor(withAnswers: WithAnswers, now: () => number = () => performance.now() / 1000) {
    this.#withAnswers = withAnswers;
    this.#now = now;
  }

  /** @param authorization a request's header */
  admits(authorization = ""): boolean {
    return equalBytes(Buffer.from(authorization), Buffer.from(`Bearer ${this.key}`));
  }

  /** Runs `work` with recent answers. They stay in memory, and are never written to the explorer's folder. */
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
        resolve(opened);
        return released;
      }).catch(reject);
    });
    this.#current = { answers, closed, release, opened: now, longest: 0, users: 0 };
    return this.#current;
  }
}
