/**
 * Requests data from the server and updates it after notifications. Pages show the previous data until the new answer
 * arrives.
 */
import { computed, signal } from "@preact/signals";
import { useCallback, useEffect, useRef, useState } from "preact/hooks";

import { judgeOfferedKey, keyHeaders } from "./access-key.js";
import { type ListNames, type ListParameters, useListParameters } from "./list-parameters.js";
import { memory } from "./navigation.js";

import type { Page } from "../lines.js";
import type { Access, IndexStatus, News } from "../status.js";
import { onChange } from "./signal.js";

export class ApiError extends Error {
  readonly code: string;
  readonly advice: string;

  constructor(code: string, message: string, advice: string) {
    super(message);
    this.code = code;
    this.advice = advice;
  }
}

const AWAY = new ApiError(
  "server-away",
  "The explorer's server does not answer",
  "Restart it; this page then continues automatically.",
);

/** Sends a request to the explorer's API. @throws ApiError */
export async function ask<T>(path: string, body?: unknown, stop?: AbortSignal): Promise<T> {
  const answer = (await (await request(path, body, stop)).json().catch(() => undefined)) as T | undefined;
  if (answer === undefined) throw AWAY;
  return answer;
}

/** Downloads a file of the API with the access key, which a link cannot send. @throws ApiError */
export async function download(path: string): Promise<void> {
  const response = await request(path);
  const content = await response.blob().catch(() => Promise.reject(AWAY));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = /filename="(.+)"/.exec(response.headers.get("content-disposition") ?? "")?.[1] ?? "";
  link.click();
  URL.revokeObjectURL(link.href);
}

async function request(path: string, body?: unknown, stop?: AbortSignal): Promise<Response> {
  let response: Response;
  try {
    response = await fetch(`/api${path}`, {
      ...(stop === undefined ? {} : { signal: stop }),
      ...(body === undefined
        ? { headers: await keyHeaders() }
        : { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
    });
  } catch (error) {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw AWAY;
  }
  if (response.ok) return response;
  const answer = (await response.json().catch(() => undefined)) as { error?: ApiError } | undefined;
  const { code, message, advice } = answer?.error ?? AWAY;
  throw new ApiError(code, message, advice);
}

/** The index's status from the server; undefined before the first message. */
export const status = signal<IndexStatus | undefined>(undefined);
/** Time at which the connection to the server was lost, seconds since 1970; undefined while it is open. */
export const serverAway = signal<number | undefined>(undefined);
/** Whether the page gets news of the ledger, so that its data is current. */
export const isLive = computed(() => serverAway.value === undefined && status.value?.phase === "live");
/** Names of the available views. */
export const presentViews = signal<ReadonlySet<string> | undefined>(undefined);
/** Whether the explorer reads the artifacts of a Hardhat project. */
export const hasArtifacts = signal(false);
/** Counters of notifications with new blocks, and with new events. */
export const blocks = signal(0);
export const events = signal(0);

/**
 * Delay before reconnecting after the server refused the event stream. Browsers reconnect by themselves only if an open
 * stream was interrupted.
 */
const RECONNECT_MILLISECONDS = 3_000;

/** Listens for notifications permanently. */
export function listen(): void {
  const source = new EventSource("/api/live");
  source.addEventListener("open", () => {
    if (serverAway.value !== undefined) sessions.value++;
    serverAway.value = undefined;
    askViews();
  });
  source.addEventListener("error", () => {
    if (serverAway.value === undefined) serverAway.value = Date.now() / 1000;
    if (source.readyState === EventSource.CLOSED) setTimeout(listen, RECONNECT_MILLISECONDS);
  });
  source.addEventListener("message", ({ data }) => {
    const news = JSON.parse(data as string) as News;
    const before = status.value;
    status.value = news.status;
    const isNew = before?.phase !== news.status.phase || before.resets !== news.status.resets;
    if (isNew) askViews();
    if (before !== undefined && before.resets !== news.status.resets) sessions.value++;
    blocks.value++;
    if (news.events.length > 0 || isNew) events.value++;
  });
}

/** The operator's names by address, or by "fleet 3". */
export const labels = signal<Readonly<Record<string, string>>>({});

/** Whether the explorer runs as its systemd unit, so that remedies name `swarmkeep-as`. */
export const isService = signal(false);

/** The standing of this browser's access key; undefined before the first answer. */
export const access = signal<Access | undefined>(undefined);
/** Counter of the occasions after which the explorer may serve another mesh: its restarts, and resets of the chain. */
export const sessions = signal(0);
let asked = 0;

/** Asks what this explorer offers to this browser. */
export function askViews(): void {
  judgeOfferedKey();
  const mine = ++asked;
  ask<{ labels: Record<string, string> }>("/labels").then(
    (answer) => (labels.value = answer.labels),
    () => undefined,
  );
  ask<{ views: string[]; hasArtifacts: boolean; isService: boolean; access: Access }>("/status").then(
    (answer) => {
      if (mine !== asked && access.value !== undefined) return;
      if (access.value !== undefined && access.value !== answer.access) {
        blocks.value++;
        events.value++;
      }
      access.value = answer.access;
      presentViews.value = new Set(answer.views);
      hasArtifacts.value = answer.hasArtifacts;
      isService.value = answer.isService;
    },
    () => undefined,
  );
}

export interface Loaded<T> {
  readonly value: T | undefined;
  readonly error: ApiError | undefined;
  /** Whether the running request has had no answer for long. */
  readonly isLate?: boolean;
}

/** Notifications after which a page requests its data again. */
export type Freshness = "blocks" | "events" | "never";

/** Minimum interval between requests. */
const PAUSE_MILLISECONDS = 700;
/** Time after which the previous answer counts as outdated. The request goes on, since an inventory can take longer. */
const LATE_MILLISECONDS = 10_000;

/**
 * The server's answer at `path`, updated after notifications; undefined before the first answer. Notifications during a
 * request wait for its answer: otherwise, an answer that takes longer than the block interval would never be shown.
 */
export function useData<T>(path: string | undefined, freshness: Freshness = "events"): Loaded<T> {
  const known = useRef(memory()).current;
  const [value, setValue] = useState<{ path: string; value: T } | undefined>();
  const [error, setError] = useState<{ path: string; error: ApiError } | undefined>();
  const [isLate, setLate] = useState(false);
  const askAgain = useRef(() => {});
  useEffect(() => {
    if (path === undefined) return;
    const stop = new AbortController();
    let isAsking = false;
    let isOld = false;
    const keepFresh = async (): Promise<void> => {
      isOld = true;
      if (isAsking) return;
      isAsking = true;
      while (isOld && !stop.signal.aborted) {
        isOld = false;
        const late = setTimeout(() => setLate(true), LATE_MILLISECONDS);
        try {
          const found = await ask<T>(path, undefined, stop.signal);
          known.set(path, found);
          setValue({ path, value: found });
          setError(undefined);
        } catch (failure) {
          if (failure instanceof ApiError) setError({ path, error: failure });
        }
        clearTimeout(late);
        setLate(false);
      }
      isAsking = false;
    };
    askAgain.current = () => void keepFresh();
    void keepFresh();
    return () => {
      stop.abort();
      askAgain.current = () => {};
    };
  }, [path]);
  useNews(freshness, () => askAgain.current());
  return {
    value: value?.path === path ? value?.value : path === undefined ? undefined : (known.get(path) as T | undefined),
    error: error?.path === path ? error?.error : undefined,
    isLate,
  };
}

/** Calls `work` soon after notifications, with a minimum interval. */
export function useNews(freshness: Freshness, work: () => void): void {
  const latest = useRef(work);
  latest.current = work;
  useEffect(() => {
    if (freshness === "never") return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = onChange(freshness === "blocks" ? blocks : events, () => {
      timer ??= setTimeout(() => {
        timer = undefined;
        latest.current();
      }, PAUSE_MILLISECONDS);
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [freshness]);
}

export interface List<T> {
  readonly items: readonly T[] | undefined;
  readonly error: ApiError | undefined;
  readonly hasMore: boolean;
  readonly isLoading: boolean;
  readonly more: () => void;
}

interface Rest<T> {
  readonly path: string;
  readonly first: Page<T>;
  readonly items: readonly T[];
  readonly next: number | undefined;
  readonly requests: number;
}

/**
 * The server searches only a limited number of rows per request. While a filtered list has fewer results than this,
 * further pages are requested automatically.
 */
const FEW = 20;
const SEARCH_REQUESTS = 25;

/**
 * A paged list that grows while it is read. Its first page is updated after notifications, as long as no other page was
 * loaded.
 */
function useList<T>(path: string, freshness: Freshness = "events"): List<T> {
  const first = useData<Page<T>>(path, freshness);
  const known = useRef(memory()).current;
  const [current, setRest] = useState<Rest<T>>();
  const rest = current?.path === path ? current : (known.get(`rest of ${path}`) as Rest<T> | undefined);
  const [isLoading, setLoading] = useState(false);
  const [error, setError] = useState<ApiError>();
  const grown = rest?.path === path ? rest : undefined;
  const page = grown?.first ?? first.value;
  const next = grown === undefined ? page?.next : grown.next;
  const more = useCallback(() => {
    if (isLoading || next === undefined || page === undefined) return;
    setLoading(true);
    ask<Page<T>>(withQuery(path, `cursor=${next}`)).then(
      (found) => {
        const items = [...(grown?.items ?? []), ...found.items];
        const next = { path, first: page, items, next: found.next, requests: (grown?.requests ?? 0) + 1 };
        known.set(`rest of ${path}`, next);
        setRest(next);
        setError(undefined);
        setLoading(false);
      },
      (failure: unknown) => {
        if (failure instanceof ApiError) setError(failure);
        setLoading(false);
      },
    );
  }, [path, next, page, grown, isLoading]);
  const count = (page?.items.length ?? 0) + (grown?.items.length ?? 0);
  const isSearching = count < FEW && next !== undefined && (grown?.requests ?? 0) < SEARCH_REQUESTS;
  useEffect(() => {
    if (isSearching && error === undefined) more();
  }, [isSearching, error, more]);
  return {
    items: page === undefined ? undefined : [...page.items, ...(grown?.items ?? [])],
    error: error ?? (page === undefined ? first.error : undefined),
    hasMore: next !== undefined,
    isLoading,
    more,
  };
}

export interface TableList<T> extends List<T> {
  /** The path relative to `/api`, without the parameters from the page's URL. */
  readonly path: string;
  readonly place: ListParameters;
}

/** Loads a list whose filters and sort order are kept in the page's URL. */
export function useTable<T>(
  path: string,
  { freshness = "events", ...names }: ListNames & { readonly freshness?: Freshness } = {},
): TableList<T> {
  const place = useListParameters(names);
  const list = useList<T>(withQuery(path, place.query), freshness);
  return { ...list, path, place };
}

/** Adds parameters to a path that may have some. */
export function withQuery(path: string, query: string): string {
  return query === "" ? path : `${path}${path.includes("?") ? "&" : "?"}${query}`;
}
