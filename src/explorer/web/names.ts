/** Names of accounts, fleets and devices: the operator's labels, and with the access key those of the registrar. */
import { computed, signal } from "@preact/signals";

import { NAMES_AT_ONCE, type Names } from "../views/inventory/view.js";
import { access, ask, labels, presentViews, sessions } from "./data.js";
import { onChange } from "./signal.js";

/** Pause in which the subjects of a page are collected for one request. */
const COLLECTING_MILLISECONDS = 30;
/** Pauses before a subject without a name is requested again: the registrar's data may be older than its registration. */
const RETRY_SECONDS = [4, 10, 30];
const PRIVATE = /^(fleet|device) \d{1,13}$/;

/** Whether the explorer has a registrar's data, and this browser its access key. */
export const mayReadInventory = computed(
  () => presentViews.value?.has("inventory") === true && access.value === "accepted",
);

const names = signal<ReadonlyMap<string, string>>(new Map());
/** Number of requests for each subject that a page has shown. It is replaced when the names are discarded. */
let attempts = new Map<string, number>();
const waiting = new Set<string>();

function discard(): void {
  attempts = new Map();
  names.value = new Map();
}

// Another mesh has other devices under the same indexes.
onChange(sessions, discard);
onChange(mayReadInventory, discard);

/**
 * Returns the name of an account, of "fleet 3" or of "device 512". A component that calls it is rendered again when a
 * name arrives.
 */
export function nameOf(subject: string): string | undefined {
  const label = labels.value[subject.toLowerCase()];
  if (label !== undefined || !PRIVATE.test(subject) || !mayReadInventory.value) return label;
  const name = names.value.get(subject);
  if (name === undefined && !attempts.has(subject)) want(subject);
  return name;
}

function want(subject: string): void {
  attempts.set(subject, (attempts.get(subject) ?? 0) + 1);
  if (waiting.size === 0) setTimeout(() => void requestWaiting(), COLLECTING_MILLISECONDS);
  waiting.add(subject);
}

async function requestWaiting(): Promise<void> {
  const [subjects, session] = [[...waiting], attempts];
  waiting.clear();
  for (let at = 0; at < subjects.length; at += NAMES_AT_ONCE) {
    const some = subjects.slice(at, at + NAMES_AT_ONCE);
    const devices = some.flatMap((subject) => /^device (\d+)$/.exec(subject)?.[1] ?? []);
    // A page is complete without names. The page Inventory reports why the registrar's data is unavailable.
    const answer = await ask<Names>(`/inventory/names?devices=${devices.join()}`).catch(() => undefined);
    if (session !== attempts) return;
    names.value = new Map([...names.value, ...Object.entries(answer?.labels ?? {})]);
    for (const subject of some.filter((one) => !names.value.has(one))) {
      const seconds = RETRY_SECONDS[(attempts.get(subject) ?? 1) - 1];
      if (seconds !== undefined) setTimeout(() => session === attempts && want(subject), 1_000 * seconds);
    }
  }
}
