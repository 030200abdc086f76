/** A fleet in the picture: a honeycomb of its devices or blocks, with a caption. */
import type { JSX } from "preact";

import { count, plural } from "../../web/format.js";
import type { Box, Comb, Point } from "./layout.js";
import { type Look, NOTABLE, type Tally, WORDS, sumOf } from "./looks.js";
import { HEXAGON, Mark, Sample, useChanges } from "./marks.js";
import { type Cluster, OTHER_FLEETS } from "./view.js";

export interface ClusterProps {
  readonly cluster: Cluster;
  readonly title: string;
  readonly looks: readonly Look[];
  readonly comb: Comb;
  readonly box: Box;
  readonly cellRadius: number;
  /** For each cell, the seats that its devices hold. */
  readonly seats: readonly (readonly number[])[];
}

export function ClusterPicture({ cluster, title, looks, comb, box, cellRadius, seats }: ClusterProps): JSX.Element {
  const { fleetId, unit } = cluster;
  const [radius, size] = [10 * comb.radius, 2 * comb.radius * cellRadius];
  return (
    <div class="cluster" style={{ left: `${box.x}px`, top: `${box.y}px`, width: `${box.width}px` }}>
      <p>
        <a href={fleetId === OTHER_FLEETS ? "/fleets" : `/fleets/${fleetId}`} title={title}>
          <bdi>{title}</bdi>
        </a>
        <span>{plural(cluster.count, "device")}</span>
        <Notable tally={sumOf(looks)} />
      </p>
      <svg
        width={size}
        height={size}
        viewBox={`${-radius} ${-radius} ${2 * radius} ${2 * radius}`}
        role="group"
        tabindex={-1}
        aria-label={`${unit === 1 ? "Devices" : "Blocks"} of ${title}; the arrow keys move between them`}
        onKeyDown={(event) => moveFocus(event, comb.cells)}
      >
        <circle class="disc" r={radius} />
        {looks.map((look, i) => (
          <CellLink
            key={`${look.cell.index} ${unit}`}
            look={look}
            at={comb.cells[i] ?? { x: 0, y: 0 }}
            isBlock={unit > 1}
            isFirst={i === 0}
            seats={seats[i] ?? []}
          />
        ))}
      </svg>
    </div>
  );
}

/** Counts the devices that need attention. The marks replace the words where several states would not fit. */
function Notable({ tally }: { tally: Tally }): JSX.Element {
  const states = NOTABLE.filter((state) => tally[state] > 0);
  return (
    <strong>
      {states.map((state) => (
        <span key={state}>
          {states.length > 1 && <Sample state={state} />}
          {count(tally[state])} <span class={states.length > 1 ? "sr" : undefined}>{WORDS[state]} </span>
        </span>
      ))}
    </strong>
  );
}

interface CellProps {
  readonly look: Look;
  readonly at: Point;
  readonly isBlock: boolean;
  readonly isFirst: boolean;
  readonly seats: readonly number[];
}

function CellLink({ look, at, isBlock, isFirst, seats }: CellProps): JSX.Element {
  const { cell, tally, state, minority, issued, words, path } = look;
  const changes = useChanges(`${cell.revoked} ${cell.held}`);
  const renewals = useChanges(issued);
  const holds = seats.length === 0 ? "" : `; holds ${seats.length === 1 ? "seat" : "seats"} ${seats.join(", ")}`;
  const needsAttention = NOTABLE.some((one) => tally[one] > 0);
  return (
    // Only one cell is a stop of the Tab key, which would otherwise take hundreds of presses to pass the picture.
    <a href={path} class="cell" tabindex={isFirst ? 0 : -1} aria-label={`${words}${holds}`}>
      <g transform={`translate(${(10 * at.x).toFixed(1)} ${(10 * at.y).toFixed(1)})`}>
        {seats.length === 0 || needsAttention ? (
          <Mark state={state} isBlock={isBlock} minority={minority} />
        ) : (
          <g class="with-seat">
            <path d={HEXAGON} />
            <text>{seats[0]}</text>
          </g>
        )}
        {renewals > 0 && <path key={`renewed ${renewals}`} class="renewed" d={HEXAGON} />}
        {changes > 0 && <circle key={`changed ${changes}`} class="changed" r="12" />}
      </g>
    </a>
  );
}

/** Moves the focus: sideways in the order of the devices, and up or down to the nearest cell of the next row. */
function moveFocus(event: KeyboardEvent, places: readonly Point[]): void {
  const cells = [...(event.currentTarget as Element).querySelectorAll("a")];
  const current = Math.max(0, cells.indexOf(event.target as HTMLAnchorElement));
  const { x, y } = places[current] ?? { x: 0, y: 0 };
  const inRow = (direction: number): number => {
    // Rows are offset by half a cell. The bias makes Up undo Down.
    const distance = (place: Point): number => Math.hypot(place.x - x - direction / 10, 100 * (place.y - y));
    const beyond = places.filter((place) => direction * (place.y - y) > 0.1);
    return places.indexOf(beyond.toSorted((a, b) => distance(a) - distance(b))[0] as Point);
  };
  const targets: Readonly<Record<string, number>> = {
    ArrowLeft: current - 1,
    ArrowRight: current + 1,
    ArrowUp: inRow(-1),
    ArrowDown: inRow(1),
    Home: 0,
    End: cells.length - 1,
  };
  const target = targets[event.key];
  if (target === undefined || event.altKey || event.metaKey) return;
  event.preventDefault();
  cells[target]?.focus();
}
