/** Navigation. Its only state is the address bar, so that every page can be linked to and reloaded. */
import { useEffect, useState } from "preact/hooks";

import { BoundedMap } from "../../base/collections/bounded-map.js";

const listeners = new Set<() => void>();

/** Maximum number of steps in the browser's history for which data is kept. */
const REMEMBERED = 30;
const memories = new BoundedMap<string, Map<string, unknown>>(REMEMBERED);
let steps = 0;

function newStep(): { readonly step: string } {
  return { step: `${Date.now()}-${steps++}` };
}

/** Returns the cache for the current browser history entry, so that Back restores the same rows and scroll position. */
export function memory(): Map<string, unknown> {
  if (typeof (history.state as { step?: unknown } | null)?.step !== "string") history.replaceState(newStep(), "");
  const { step } = history.state as { step: string };
  return memories.remember(step, () => new Map());
}

export interface Place {
  readonly pathname: string;
  readonly search: URLSearchParams;
}

function here(): Place {
  return { pathname: location.pathname, search: new URLSearchParams(location.search) };
}

export function usePageLocation(): Place {
  const [place, setPlace] = useState(here);
  useEffect(() => {
    const listen = (): void => setPlace(here());
    listeners.add(listen);
    addEventListener("popstate", listen);
    return () => {
      listeners.delete(listen);
      removeEventListener("popstate", listen);
    };
  }, []);
  return place;
}

/**
 * Navigates to a path without reloading.
 * @param replace whether to omit the step from the history, for filters of the same page
 */
export function go(path: string, replace = false): void {
  if (replace) history.replaceState(history.state, "", path);
  else history.pushState(newStep(), "", path);
  for (const listener of listeners) listener();
}

/** Handles links within the site without reloading; all others are left to the browser. */
export function followLinks(event: MouseEvent): void {
  if (event.defaultPrevented || event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey)
    return;
  const anchor = (event.target as Element | null)?.closest("a");
  // Links within SVG have only attributes, and none of the properties of HTML's links.
  const href = anchor?.getAttribute("href");
  if (typeof href !== "string" || anchor?.matches("[target], [download]") === true) return;
  const { origin, pathname, search, hash } = new URL(href, location.href);
  if (origin !== location.origin || hash !== "" || pathname.startsWith("/api/")) return;
  event.preventDefault();
  go(`${pathname}${search}`);
}

const SCROLL = "scroll";
/** How long to wait for a page to grow enough to restore its scroll position. */
const RETURNING_MILLISECONDS = 2_000;
let returning: AbortController | undefined;
/** Path of the page that is rendered. During navigation, the URL changes before this does. */
let shown = location.pathname;

/** Saves each page's scroll position, and cancels restoring it when the user scrolls. */
export function keepScroll(): void {
  history.scrollRestoration = "manual";
  addEventListener("scroll", () => {
    // Ignore scroll events during navigation, which occur when the new page is shorter than the previous one.
    if (returning === undefined && location.pathname === shown) memory().set(SCROLL, scrollY);
  });
  for (const name of ["wheel", "touchstart", "keydown", "mousedown"]) {
    addEventListener(name, () => returning?.abort(), { passive: true });
  }
}

/** Scrolls to the position at which the reader left the page; a new page starts at the top. */
export function returnToScroll(): void {
  shown = location.pathname;
  returning?.abort();
  const wanted = Number(memory().get(SCROLL) ?? 0);
  const stop = new AbortController();
  returning = stop;
  const end = performance.now() + RETURNING_MILLISECONDS;
  const attempt = (): void => {
    if (!stop.signal.aborted) scrollTo(0, wanted);
    if (stop.signal.aborted || Math.abs(scrollY - wanted) < 2 || performance.now() > end) {
      if (returning === stop) returning = undefined;
    } else requestAnimationFrame(attempt);
  };
  attempt();
}
