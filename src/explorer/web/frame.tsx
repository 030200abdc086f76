/** The frame of every page: search, menu, status of the index, and the page itself. */
import type { FunctionComponent, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { GROUPS } from "../manifest.js";
import type { IndexStatus } from "../status.js";
import { isLive, presentViews, serverAway, status } from "./data.js";
import { capital, count, plural, short, span } from "./format.js";
import { useHealth } from "./health.js";
import { KeyNotice } from "./key-notice.js";
import { returnToScroll, usePageLocation } from "./navigation.js";
import { Empty, Failed, Loading, Time, Marked } from "./parts.js";
import { type Match, type PageModule, VIEWS, matchPath } from "./registry.js";
import { Search } from "./search.js";
import { now, theme, zone } from "./settings.js";

const MENU = VIEWS.map(({ manifest }) => manifest).toSorted((a, b) => (a.order ?? 0) - (b.order ?? 0));

export function Frame(): JSX.Element {
  const { pathname } = usePageLocation();
  const match = matchPath(pathname);
  const [isMenuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  const isFirst = useRef(true);
  useEffect(() => {
    setMenuOpen(false);
    if (isFirst.current) {
      isFirst.current = false;
      return;
    }
    returnToScroll();
    // Announces the new page to screen readers.
    main.current?.focus({ preventScroll: true });
  }, [pathname]);
  useEffect(() => {
    // Pages set their own title.
    if (match === undefined) document.title = "Swarmkeep explorer";
  }, [match]);
  return (
    <>
      <a class="skip" href="#main">
        Skip to the page
      </a>
      <header class="top">
        <a href="/" class="brand">
          <img src={new URL("./icon.svg", import.meta.url).href} alt="" width="26" height="26" />
          <span>Swarmkeep</span>
        </a>
        <Search />
        <div class="choices">
          <ZoneChoice />
          <ThemeChoice />
          <button
            type="button"
            class="menu-button"
            aria-expanded={isMenuOpen}
            aria-controls="menu"
            onClick={() => setMenuOpen(!isMenuOpen)}
          >
            Menu
          </button>
        </div>
      </header>
      <div class="body">
        <Menu current={match} isOpen={isMenuOpen} />
        <main id="main" ref={main} class={isLive.value ? undefined : "unconfirmed"} tabIndex={-1}>
          <HealthNotice />
          <StatusBar />
          <KeyNotice />
          <View match={match} />
        </main>
      </div>
    </>
  );
}

function Menu({ current, isOpen }: { current: Match | undefined; isOpen: boolean }): JSX.Element {
  const present = presentViews.value;
  const state = status.value;
  const shown = MENU.filter(({ name, isPrivate }) => present?.has(name) ?? isPrivate !== true);
  return (
    <nav id="menu" class={isOpen ? "menu open" : "menu"} aria-label="Views">
      {GROUPS.map((group) => {
        const entries = shown.filter((manifest) => manifest.group === group);
        return entries.length === 0 ? null : (
          <div key={group} class="group">
            <p id={`menu-${group}`}>{group}</p>
            <ul aria-labelledby={`menu-${group}`}>
              {entries.map(({ name, title, paths }) => (
                <li key={name}>
                  <a href={paths[0]} aria-current={current?.view.manifest.name === name ? "page" : undefined}>
                    {title}
                  </a>
                </li>
              ))}
            </ul>
          </div>
        );
      })}
      {state === undefined ? null : (
        <p class="where quiet">
          Chain {state.chainId}
          <br />
          Anchor
          <br />
          <a href="/contracts/anchor" title={state.anchor.toLowerCase()}>
            {short(state.anchor)}
          </a>
          <br />
          <span title={state.node}>{state.node}</span>
        </p>
      )}
    </nav>
  );
}

/** Returns what every page has to say about the mesh; undefined while it signs and is not in a bad state. */
function useTrouble():
  { readonly tone: "bad" | "warning"; readonly heading: string; readonly reason: string } | undefined {
  const state = useHealth();
  // The status bar reports data that is outdated.
  if (state === undefined || state.isStale) return undefined;
  const { obstacle, level, title, findings } = state.health;
  if (obstacle?.isCertain) return { tone: "bad", heading: "The mesh cannot sign:", reason: `${obstacle.reason}.` };
  if (level === "bad") return { tone: "bad", heading: `${title}.`, reason: findings[0]?.detail ?? "" };
  return obstacle && { tone: "warning", heading: "The mesh may be unable to sign:", reason: `${obstacle.reason}.` };
}

function HealthNotice(): JSX.Element | null {
  const trouble = useTrouble();
  const { pathname } = usePageLocation();
  if (trouble === undefined) return null;
  // Only the heading is announced, since the reason may change every few seconds.
  return (
    <p class={`status health-notice ${trouble.tone}`}>
      <strong role="alert">{trouble.heading}</strong> <Marked text={trouble.reason} />{" "}
      <a href={pathname === "/" ? "#health" : "/"}>Details</a>
    </p>
  );
}

const HEADINGS: Readonly<Record<IndexStatus["phase"], string>> = {
  connecting: "Connecting to the node",
  indexing: "Reading the chain",
  live: "Live",
  "rpc-gone": "The node does not answer",
  "wrong-network": "The node serves another chain",
  "no-mesh": "There is no mesh at this address",
};

/**
 * Status of the index: inconspicuous while it is up to date; otherwise it shows the problem, and the age of the data.
 */
function StatusBar(): JSX.Element {
  const state = status.value;
  const awaySince = serverAway.value;
  const isTroubled = useTrouble() !== undefined;
  if (awaySince !== undefined) {
    return (
      <div class="status bad" role="alert" data-phase="server-away">
        <strong>
          The explorer's server has not answered since <Time at={awaySince} />.
        </strong>{" "}
        All data is of that time. This page asks again every few seconds, and continues when an explorer runs at{" "}
        {location.host}. The mesh does not need the explorer, unless <code>swarmkeep start</code> runs both: then its
        next start creates a new mesh, or continues this one with <code>--persist</code>.
      </div>
    );
  }
  if (state === undefined)
    return (
      <div class="status note" role="status" data-phase="connecting">
        Connecting …
      </div>
    );
  const { phase, problem, block, head, resets, reorganisations } = state;
  if (phase === "live") {
    return (
      <div class="status live" role="status" data-phase="live">
        {isTroubled ? null : <span class="dot" aria-hidden="true" />} {isTroubled ? "Showing" : "Live at"} block{" "}
        <a href={`/blocks/${block}`}>{count(block)}</a>
        <Age at={state.blockTime} />
        {state.eventsFrom === undefined ? null : (
          <span class="quiet"> · events from block {count(state.eventsFrom)} on; the node lacks earlier ones</span>
        )}
        {resets > 0 ? <span class="quiet"> · the chain was reset, and the index rebuilt</span> : null}
        {reorganisations > 0 ? <span class="quiet"> · {plural(reorganisations, "reorganisation")}</span> : null}
      </div>
    );
  }
  if (phase === "indexing" || phase === "connecting") {
    const share = head > 0 ? Math.max(0, block) / head : 0;
    return (
      <div class="status note" role="status" data-phase={phase}>
        <strong>{HEADINGS[phase]}</strong>
        {phase === "indexing" ? ` block ${count(Math.max(0, block))} of ${count(head)}` : " …"}
        {phase === "indexing" ? <progress value={share} max={1} aria-label="Index" /> : null} <AsOf state={state} />
      </div>
    );
  }
  return (
    <div class="status bad" role="alert" data-phase={phase}>
      <strong>{problem === undefined ? HEADINGS[phase] : capital(problem.message)}.</strong>{" "}
      <Marked text={problem?.advice ?? ""} /> <AsOf state={state} />
    </div>
  );
}

/** Shows the last indexed block while the data is stale. */
function AsOf({ state: { block, blockTime } }: { state: IndexStatus }): JSX.Element | null {
  if (block < 0) return null;
  return (
    <span>
      Data is shown as of block {count(block)}
      <Age at={blockTime} />.
    </span>
  );
}

function Age({ at }: { at: number }): JSX.Element {
  const time = now.value;
  return <span class="quiet">, {span(Math.max(0, time - at))} old</span>;
}

function ZoneChoice(): JSX.Element {
  const chosen = zone.value;
  const next = chosen === "local" ? "utc" : "local";
  return (
    <button
      type="button"
      class="small"
      onClick={() => (zone.value = next)}
      aria-label={`Times are ${chosen === "utc" ? "in UTC" : "local"}: show them ${next === "utc" ? "in UTC" : "local"}`}
    >
      {chosen === "utc" ? "UTC" : "Local"}
    </button>
  );
}

const THEMES = ["system", "light", "dark"] as const;
const SYMBOLS = { system: "◐", light: "☀", dark: "☾" } as const;

function ThemeChoice(): JSX.Element {
  const chosen = theme.value;
  const next = THEMES[(THEMES.indexOf(chosen) + 1) % THEMES.length] ?? "system";
  return (
    <button
      type="button"
      class="small"
      onClick={() => (theme.value = next)}
      aria-label={`Colours: ${chosen}; change to ${next}`}
      title={`Colours: ${chosen}`}
    >
      <span aria-hidden="true">{SYMBOLS[chosen]}</span>
    </button>
  );
}

/** The page of a view, loaded when it is first opened. */
function View({ match }: { match: Match | undefined }): JSX.Element {
  const present = presentViews.value;
  const [loaded, setLoaded] = useState<{ readonly view: Match["view"]; readonly Page: PageModule["Page"] }>();
  const [failed, setFailed] = useState(false);
  const view = match?.view;
  useEffect(() => {
    if (view === undefined) return;
    let isWanted = true;
    view.load().then(
      ({ Page }) => {
        if (isWanted) setLoaded({ view, Page });
      },
      () => setFailed(true),
    );
    return () => {
      isWanted = false;
    };
  }, [view]);
  if (match === undefined) return <Missing>This page does not exist.</Missing>;
  if (present !== undefined && present.size > 0 && !present.has(match.view.manifest.name)) {
    if (match.view.manifest.isPrivate) {
      return (
        <Missing>
          This explorer runs without a registrar's folder. To see the inventory, start it with{" "}
          <code>swarmkeep explorer --registrar-data FOLDER</code>.
        </Missing>
      );
    }
    return <Missing>This mesh has no contracts for {match.view.manifest.title.toLowerCase()}.</Missing>;
  }
  if (failed)
    return (
      <Failed
        error={{ name: "", code: "page-away", message: "The page could not be loaded", advice: "Reload the page." }}
      />
    );
  if (loaded === undefined || loaded.view !== match.view) return <Loading what={match.view.manifest.title} />;
  const Page: FunctionComponent<{ path: string; parameters: Readonly<Record<string, string>> }> = loaded.Page;
  return (
    <Page key={`${match.path}${JSON.stringify(match.parameters)}`} path={match.path} parameters={match.parameters} />
  );
}

function Missing({ children }: { children: preact.ComponentChildren }): JSX.Element {
  return (
    <>
      <h1>Not here</h1>
      <Empty>
        {children} Go to the <a href="/">overview</a>, or search.
      </Empty>
    </>
  );
}
