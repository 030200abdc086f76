import type { ReadonlySignal } from "@preact/signals";

/** Same as `subscribe`, but without its call for the current value. @returns a function that removes the listener */
export function onChange<T>(source: ReadonlySignal<T>, listener: (value: T) => void): () => void {
  let isSubscribed = false;
  const stop = source.subscribe((value) => isSubscribed && listener(value));
  isSubscribed = true;
  return stop;
}
