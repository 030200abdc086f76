/** The state of the mesh for all pages: the server's judgement, and whether it is still current. */
import { signal } from "@preact/signals";

import type { Health } from "../views/overview/view.js";
import { ask, blocks, serverAway, status } from "./data.js";
import { now } from "./settings.js";
import { onChange } from "./signal.js";

/** Interval of requests while there are no new blocks. */
const INTERVAL_MILLISECONDS = 5_000;
/** Minimum interval of requests. */
const PAUSE_MILLISECONDS = 700;
/** Age in seconds at which the health counts as outdated: by then two polls in a row have failed. */
const OUTDATED_SECONDS = 12;

interface Answer {
  readonly health: Health;
  /** When the answer arrived, by the browser's clock, which may differ from the server's. */
  readonly received: number;
}

const newest = signal<Answer | undefined>(undefined);

/** Requests the state after each block and at regular intervals, permanently. */
export function keepHealth(): void {
  let planned: { readonly timer: ReturnType<typeof setTimeout>; readonly at: number } | undefined;
  const plan = (milliseconds: number): void => {
    const at = performance.now() + milliseconds;
    if (planned !== undefined && planned.at <= at) return;
    clearTimeout(planned?.timer);
    planned = { at, timer: setTimeout(() => void request(), milliseconds) };
  };
  const request = async (): Promise<void> => {
    const health = await ask<Health>("/health").catch(() => undefined);
    if (health !== undefined) newest.value = { health, received: Date.now() / 1000 };
    planned = undefined;
    plan(INTERVAL_MILLISECONDS);
  };
  onChange(blocks, () => plan(PAUSE_MILLISECONDS));
  void request();
}

export interface KnownHealth {
  readonly health: Health;
  /** Whether the node or the explorer's server has become unavailable, or the index is behind. */
  readonly isStale: boolean;
  /**
   * Text that says what happens while the node is unavailable; undefined if the explorer's server itself is
   * unavailable.
   */
  readonly next: string | undefined;
}

/** Returns the mesh's health; undefined before the first response. */
export function useHealth(): KnownHealth | undefined {
  const answer = newest.value;
  const awaySince = serverAway.value;
  const time = now.value;
  if (answer === undefined) return undefined;
  const { health, received } = answer;
  const isBehind = status.value?.phase === "indexing";
  return {
    health,
    isStale: awaySince !== undefined || isBehind || health.next !== undefined || time - received > OUTDATED_SECONDS,
    next: awaySince === undefined ? health.next : undefined,
  };
}

/** The beginning of a tab's title if the mesh has a problem. */
export function warningIn(state: KnownHealth | undefined): string {
  if (state === undefined) return "";
  const { health, isStale } = state;
  if (isStale) return "? No new data · ";
  const problem = health.brief ?? health.problem;
  return problem === undefined ? "" : `${health.level === "bad" ? "✕" : "!"} ${problem} · `;
}
