/**
 * The access key for private data. It arrives in the URL fragment, which browsers do not send to servers, and is
 * kept in this origin's storage, which other ports cannot read. A link's key replaces the stored one only after the
 * explorer has accepted it, since links outlive the start that printed them.
 */
import { signal } from "@preact/signals";

import type { Access } from "../status.js";

export const KEY_NAME = "swarmkeep-key";
const PATIENCE_MILLISECONDS = 10_000;

interface Slot {
  get(): string | null;
  set(value: string | null): void;
}

/** Returns a value in a storage of the browser. Without that storage, it lasts until the page is reloaded. */
function slotIn(storage: () => Storage): Slot {
  let inMemory: string | null = null;
  return {
    get() {
      try {
        return inMemory ?? storage().getItem(KEY_NAME);
      } catch {
        return inMemory;
      }
    },
    set(value) {
      try {
        if (value === null) storage().removeItem(KEY_NAME);
        else storage().setItem(KEY_NAME, value);
        inMemory = null;
      } catch {
        inMemory = value;
      }
    },
  };
}

const stored = slotIn(() => localStorage);
/** The key of this tab's last link, until the explorer has judged it. */
const offered = slotIn(() => sessionStorage);
let judging = Promise.resolve();

/** Whether the explorer has refused the key of the link that this tab opened last. */
export const isLinkOld = signal(false);

const headersWith = (key: string | null): Readonly<Record<string, string>> =>
  key === null ? {} : { authorization: `Bearer ${key}` };

/**
 * Takes the access key out of the URL, so that copied links and the history do not contain it.
 * @returns whether the URL had one
 */
export function takeKey(): boolean {
  const [, rest = "", given] = /^(?:#|(#.*)&)key=([\w-]{1,64})$/.exec(location.hash) ?? [];
  if (given === undefined) return false;
  offered.set(given);
  history.replaceState(history.state, "", `${location.pathname}${location.search}${rest}`);
  return true;
}

/** Asks the explorer about a link's key, and stores it if it is accepted. Without an answer, it awaits the next call. */
export function judgeOfferedKey(): void {
  judging = judging.then(judge).catch(() => undefined);
}

async function judge(): Promise<void> {
  const key = offered.get();
  if (key === null) return;
  const options = { headers: headersWith(key), signal: AbortSignal.timeout(PATIENCE_MILLISECONDS) };
  const { access } = (await (await fetch("/api/status", options)).json()) as { access?: Access };
  if (access === undefined) return;
  if (access === "accepted") stored.set(key);
  if (offered.get() === key) offered.set(null);
  isLinkOld.value = access === "refused";
}

export function forgetKey(): void {
  stored.set(null);
}

export async function keyHeaders(): Promise<Readonly<Record<string, string>>> {
  await judging;
  return headersWith(stored.get());
}
