import type { ReadonlySignal } from "@preact/signals";

/**
 * Calls `listener` whenever the signal changes. Unlike `subscribe`, it does not call it for the current value.
 * @returns a function that removes the listener
 */
export function onChange<T>(source: ReadonlySignal<T>, listener: (value: T) => void): () => void {
  let isSubscribed = false;
  const stop = source.subscribe((value) => isSubscribed && listener(value));
  isSubscribed = true;
  return stop;
}
