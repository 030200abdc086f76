/** The waits between two checks of a TLS folder. */
import type { Clock } from "../../base/runtime/clock.js";
import type { Agent } from "../agent-interface.js";
import { CHECK_SECONDS } from "../schedule.js";

/** Minimum pause, which limits polling as a CRL nears its expiry without being replaced. */
const SHORTEST_PAUSE_SECONDS = 2;
export const LONGEST_RETRY_SECONDS = 900;
/** Seconds by which a check precedes the agent's own request for news, so that one request serves both. */
export const NEWS_LEAD_SECONDS = 120;

/**
 * Returns the interval or, if that is shorter, half the time until a CRL expires: TLS software refuses all peers after
 * that. CRLs that have already expired are ignored, so that a fleet does not flood validators during an outage.
 */
export function pauseSeconds(intervalSeconds: number, crlEnds: readonly number[], now: number): number {
  const halves = crlEnds.filter((end) => end > now).map((end) => Math.max((end - now) / 2, SHORTEST_PAUSE_SECONDS));
  return Math.min(intervalSeconds, ...halves);
}

/** Sleeps until `news` is aborted, which `signal` does too. @throws the reason of `news` */
export async function sleepUntilNews(
  clock: Clock,
  seconds: number,
  news: AbortController,
  signal: AbortSignal,
): Promise<void> {
  // `AbortSignal.any` would leave a reference in the lasting signal with each call.
  const stop = (): void => news.abort();
  signal.throwIfAborted();
  signal.addEventListener("abort", stop);
  await clock.sleep(1000 * seconds, news.signal).finally(() => signal.removeEventListener("abort", stop));
}

/** Returns the pause of a device that checks only every few hours, after a number of consecutive checks that have failed. */
export function quietSeconds(intervalSeconds: number, failures: number): number {
  if (failures === 0) return intervalSeconds;
  return Math.min(intervalSeconds, LONGEST_RETRY_SECONDS, CHECK_SECONDS.list * 2 ** (failures - 1));
}

export interface StoredState {
  readonly certificate: string | undefined;
  /** A text that changes with new group keys, roots or CA certificates, and at the end of an overlap of roots. */
  readonly anchors: string;
}

/** Makes no request. */
export async function storedState(agent: Agent): Promise<StoredState> {
  const roots = agent.trust?.roots;
  const files = await agent.tlsFiles().catch(() => undefined);
  const anchors = [
    files?.ca,
    agent.trust?.generation,
    roots?.sequence,
    agent.now() < (roots?.overlapUntil ?? 0),
  ].join();
  return { certificate: files?.certificate, anchors };
}

/**
 * Sleeps for `seconds`, but only while `storedState` returns `state`, and until the agent is about to ask for news.
 * @param repair called every half minute; ends the sleep by returning false
 * @returns the seconds that are left if only a renewal has ended the sleep, which needs no check; otherwise 0
 * @throws the signal's reason
 */
export async function sleepWhileUnchanged(
  { agent, clock }: { readonly agent: Agent; readonly clock: Clock },
  state: StoredState,
  seconds: number,
  repair: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<number> {
  const start = agent.now();
  // Watch both the time slept and the wall clock, and stop when either says that the wait is over. Timers stop while a
  // machine is suspended, and the clock can be set back.
  for (let left = seconds; left > 0;) {
    await clock.sleep(1000 * Math.min(left, CHECK_SECONDS.list), signal);
    left = Math.min(left - CHECK_SECONDS.list, start + seconds - agent.now());
    const lead = agent.newsTime() - NEWS_LEAD_SECONDS;
    const { certificate, anchors } = await storedState(agent);
    if ((start < lead && lead <= agent.now()) || anchors !== state.anchors) return 0;
    if (certificate !== state.certificate) return Math.max(left, 0);
    if (left > 0 && !(await repair())) return 0;
  }
  return 0;
}
