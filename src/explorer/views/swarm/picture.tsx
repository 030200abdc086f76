/** The live picture of the swarm: requests its data, and frames the drawing with the mesh's verdict. */
import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import { presentViews, useData, withQuery } from "../../web/data.js";
import { count, plural } from "../../web/format.js";
import { useHealth } from "../../web/health.js";
import { mayReadInventory } from "../../web/names.js";
import { usePageLocation } from "../../web/navigation.js";
import { Failed, Loading, Marked } from "../../web/parts.js";
import { Sign, signOf } from "../overview/parts.js";
import type { Overview } from "../overview/view.js";
import { Drawing } from "./drawing.js";
import { Tooltips } from "./tooltip.js";
import type { KnownSwarm, Swarm } from "./view.js";

/** Returns the query for the block that the page's URL opens; empty for the whole swarm. */
function useOpenedBlock(): string {
  const { search } = usePageLocation();
  return new URLSearchParams([...search].filter(([name]) => ["fleet", "from", "count"].includes(name))).toString();
}

export function SwarmPicture({ overview }: { overview: Overview | undefined }): JSX.Element {
  const block = useOpenedBlock();
  // The registrar's data comes separately, so that slow validators cannot delay a revocation in the picture.
  const loaded = useData<Swarm>(withQuery("/swarm", block));
  const own = useData<KnownSwarm>(mayReadInventory.value ? withQuery("/inventory/swarm", block) : undefined, "blocks");
  const known = own.error === undefined ? own.value : undefined;
  const isLedgerOnly = presentViews.value !== undefined && (!mayReadInventory.value || own.error !== undefined);
  // The previous drawing stays while a block opens, so that the page does not jump.
  const last = useRef<Swarm>(undefined);
  const swarm = (last.current = loaded.value ?? (loaded.error === undefined ? last.current : undefined));
  const state = useHealth();
  const health = state?.health;
  const [frame, width] = useWidth();
  const isOpened = block !== "" && loaded.value !== undefined;
  useLayoutEffect(() => {
    // The clicked cell is gone, and on a phone the opened block may be far above it.
    if (isOpened) frame.current?.querySelector<SVGElement>(".cluster svg[role]")?.focus();
  }, [block, isOpened]);
  // `useHealth` renders this component every second, which hundreds of cells need not follow.
  const drawing = useMemo(
    () => swarm && overview && health && width > 0 && <Drawing {...{ width, swarm, known, overview, health }} />,
    [width, swarm, known, overview, health],
  );
  return (
    <section class={state?.isStale === true ? "card swarm outdated" : "card swarm"} aria-labelledby="swarm">
      <div class="card-head">
        <h2 id="swarm">
          {block === "" ? "The swarm" : <a href="/">The swarm</a>}{" "}
          <span class="kind">{block === "" ? overview && totalsOf(overview) : swarm && partOf(swarm)}</span>
        </h2>
        {state !== undefined && (
          <a href="#health" class={`verdict-link ${signOf(state)}`}>
            <Sign level={signOf(state)} />
            {state.isStale ? "Last known state" : (state.health.brief ?? state.health.title)}
          </a>
        )}
      </div>
      <Tooltips frame={frame}>
        {drawing || (loaded.error === undefined ? <Loading what="the swarm" /> : <Failed error={loaded.error} />)}
      </Tooltips>
      {swarm?.clusters.length === 0 && (
        <p class="hint">
          No device is registered yet. <Marked text="`swarmkeep fleet add`" /> adds a fleet.
        </p>
      )}
      {swarm !== undefined && swarm.clusters.length > 0 && isLedgerOnly && (
        <p class="hint">
          The ledger has no names or certificates of devices.{" "}
          {presentViews.value?.has("inventory") === true ? (
            <a href="/inventory">The registrar's inventory adds them, with its access key.</a>
          ) : (
            <>
              An explorer with <code>--registrar-data</code> adds them.
            </>
          )}
        </p>
      )}
    </section>
  );
}

function totalsOf({ totals: { devices, fleets } }: Overview): string {
  return devices === 0 ? "" : `${plural(devices, "device")} in ${plural(fleets, "fleet")}`;
}

function partOf({ clusters }: Swarm): string {
  const cells = clusters.length === 1 ? (clusters[0]?.cells ?? []) : [];
  const [first, last] = [cells[0], cells.at(-1)];
  return first && last ? `› devices ${count(first.index)} to ${count(last.last ?? last.index)}` : "";
}

function useWidth(): [{ current: HTMLDivElement | null }, number] {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setWidth(element.current?.clientWidth ?? 0);
    measure();
    // A new width changes the element's height, which browsers report as an error within the observer's own frame.
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width];
}
