/** Decides when a device renews, enrols again, and asks members for their news and their time. */
import { seconds } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS, TRANSITION_SECONDS } from "../base/statements/cose.js";
import { renewalTime } from "./mesh/backoff.js";
import type { MemberNews } from "./mesh/member-news.js";
import type { MeshClock } from "./mesh/mesh-clock.js";
import type { MeshTrust } from "../ca/core/bundle.js";
import type { Certificate } from "../ca/core/certificate.js";
import type { Agent, AgentEvent, CertificateOptions } from "./agent-interface.js";

/** Seconds between attempts of a long-running agent after an error. */
export const RETRY_SECONDS = 60;
/** Revoked devices keep running, and cannot tell a revocation from a hold. Their attempts therefore become rare. */
const REVOKED_RETRY = { stepSeconds: 10, longestSeconds: 1_800 } as const;
/**
 * Seconds within which an honest member has to confirm the clock, and before a failed comparison is repeated. A clock
 * that is behind causes no error: it only delays the renewal. A confirmation also reveals new group keys, which the
 * device has to notice while the old keys are still accepted.
 */
export const CLOCK_SECONDS = { answered: TRANSITION_SECONDS / 4, unanswered: 600 } as const;
/**
 * Default seconds between the checks of `device run`. It checks for a newer CRL (`list`) or, if it keeps none, whether
 * the device itself is revoked or held (`standing`).
 */
export const CHECK_SECONDS = { list: 30, standing: 14_400 } as const;
/** Errors of a renewal after which the device enrols again. */
const ENROL_AGAIN: ReadonlySet<string> = new Set(["grace-over", "generation-old"]);

/**
 * Returns when to renew, in seconds since 1970. A certificate under replaced group keys is renewed early, since those
 * keys are accepted only for `TRANSITION_SECONDS` after a re-key.
 */
export function dueTime(current: Certificate, trust: MeshTrust | undefined, jitter: number): number {
  const usual = renewalTime(current, jitter);
  if (trust === undefined || current.generation >= trust.generation) return usual;
  if (trust.former?.generation !== current.generation) return current.notBefore;
  const { since } = trust.former;
  return Math.min(usual, renewalTime({ notBefore: since, expires: since + TRANSITION_SECONDS }, jitter));
}

export interface ClockChecks {
  /** Corrects the clock, and returns whether a quorum has answered. */
  byQuorum(signal?: AbortSignal): Promise<boolean>;
  /**
   * Asks single members until f + 1 have confirmed the clock after the time `oldest`, and returns whether they have.
   * Returns false also if their news need a quorum.
   */
  byNews(oldest: number, signal?: AbortSignal): Promise<boolean>;
  readonly news: Pick<MemberNews, "since" | "isDoubted">;
}

interface X509Checks {
  usesX509(): Promise<boolean>;
  /** Looks for the root's certification of the group keys, if the device's X.509 certificate waits for it. */
  awaitX509(signal: AbortSignal | undefined): Promise<void>;
}

/**
 * Creates the agent's functions for scheduled renewal.
 * @param keepKey fetches a key from joint shards if one is due, and returns when the next one is
 * @param attestBoot attests if that is due after a boot, and otherwise returns when it is
 */
export function renewalSchedule(
  agent: () => Agent,
  clock: MeshClock,
  { byQuorum, byNews, news }: ClockChecks,
  { usesX509, awaitX509 }: X509Checks,
  keepProof: (signal: AbortSignal) => Promise<void>,
  keepKey: (signal?: AbortSignal) => Promise<number>,
  attestBoot: (signal: AbortSignal | undefined) => Promise<number>,
): Pick<Agent, "renewIfDue" | "keepCertified" | "newsTime"> {
  let unchecked = { from: 0, until: 0, isAnswered: false };
  let bootTime = Infinity;

  /** Returns whether the clock needs no comparison with a quorum. */
  async function isConfirmed(signal: AbortSignal | undefined): Promise<boolean> {
    const now = seconds(clock);
    if (now < unchecked.from) return false;
    if (now < unchecked.until) return true;
    if (!unchecked.isAnswered || !(await byNews(now - CLOCK_SECONDS.answered, signal))) return false;
    unchecked = { from: now, until: news.since + CLOCK_SECONDS.answered, isAnswered: true };
    return true;
  }

  async function renewIfDue(signal?: AbortSignal): Promise<Certificate | undefined> {
    const current = await agent().certificate();
    if (current === undefined) return agent().enrol(signal && { signal });
    const isEarly = (): boolean => seconds(clock) < current.notBefore - CLOCK_SKEW_SECONDS;
    let isAnswered = false;
    if (clock.takeDoubt() || isEarly() || !(await isConfirmed(signal))) {
      isAnswered = await byQuorum(signal);
      const from = seconds(clock);
      unchecked = { from, until: from + CLOCK_SECONDS[isAnswered ? "answered" : "unanswered"], isAnswered };
    }
    await awaitX509(signal);
    // Also renew a certificate that is not yet valid by the validators' time. It was issued while their clocks were
    // ahead.
    const isDue = (isAnswered && isEarly()) || seconds(clock) >= (await agent().renewalTime());
    // A renewal attests by itself.
    bootTime = isDue ? Infinity : await attestBoot(signal);
    if (!isDue) return undefined;
    return renewOrEnrol(agent(), current, { ...(signal && { signal }), ...(!(await usesX509()) && { x509: false }) });
  }

  /** @throws the signal's reason */
  async function renewOnSchedule(signal: AbortSignal, onEvent: (event: AgentEvent) => void): Promise<void> {
    let refusals = 0;
    while (!signal.aborted) {
      let retry: number | undefined;
      try {
        const certificate = await renewIfDue(signal);
        refusals = 0;
        if (certificate !== undefined) onEvent({ event: "certified", certificate });
        if (signal.aborted) return;
      } catch (error) {
        signal.throwIfAborted();
        const isRevoked = error instanceof SwarmkeepError && error.code === "revoked";
        const added = isRevoked ? REVOKED_RETRY.stepSeconds * refusals++ : 0;
        retry = Math.min(RETRY_SECONDS + added, REVOKED_RETRY.longestSeconds);
        onEvent({ event: "failed", error, nextTry: seconds(clock) + retry });
      }
      // After a failure, the stored proof stays in use.
      await keepProof(signal).catch(() => signal.throwIfAborted());
      const nextKey = await keepKey(signal);
      const due = Math.min(await agent().renewalTime(), nextKey, bootTime) - seconds(clock);
      // In short steps, since a device's clock may be set, or stop while it sleeps.
      const pause = retry ?? Math.min(due, RETRY_SECONDS);
      if (pause > 0) await clock.sleep(1000 * pause, signal);
    }
  }

  return {
    async renewIfDue(signal) {
      const certificate = await renewIfDue(signal);
      await keepKey(signal);
      return certificate;
    },
    newsTime: () =>
      unchecked.isAnswered && !news.isDoubted
        ? Math.max(unchecked.until, news.since + CLOCK_SECONDS.answered)
        : Infinity,
    keepCertified: (signal, onEvent = () => undefined) =>
      renewOnSchedule(signal, onEvent).catch((error: unknown) => {
        if (!signal.aborted) throw error;
      }),
  };
}

async function renewOrEnrol(agent: Agent, current: Certificate, options: CertificateOptions): Promise<Certificate> {
  try {
    return await agent.renew(options);
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || !ENROL_AGAIN.has(error.code)) throw error;
    const { algorithm, scope, notBefore, expires } = current;
    return agent.enrol({ algorithm, scope, lifetimeSeconds: expires - notBefore, ...options });
  }
}
