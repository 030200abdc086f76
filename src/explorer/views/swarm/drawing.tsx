/** Draws the swarm for a given width: the committee, the clusters, and the lines between them. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";

import { labels } from "../../web/data.js";
import { plural } from "../../web/format.js";
import { nameOf } from "../../web/names.js";
import type { Health } from "../overview/view.js";
import { ClusterPicture } from "./cluster.js";
import { CommitteePicture, type CommitteeProps } from "./committee.js";
import { type Point, combOf, layoutOf } from "./layout.js";
import { Legend } from "./legend.js";
import { looksOf, sumOf } from "./looks.js";
import { committeeOf } from "./validators.js";
import { type Cluster, type KnownSwarm, OTHER_FLEETS, type Swarm } from "./view.js";

export interface DrawingProps {
  readonly width: number;
  readonly swarm: Swarm;
  /** Undefined if the reader has no access to a registrar's data. */
  readonly known: KnownSwarm | undefined;
  readonly overview: CommitteeProps["overview"];
  readonly health: Health;
}

function titleOf({ fleetId, fleets, place }: Cluster, label: string | undefined): string {
  if (fleetId === OTHER_FLEETS) return plural(fleets, "smaller fleet");
  return label ?? (place === "" ? `Fleet ${fleetId}` : `Fleet ${fleetId}: ${place}`);
}

export function Drawing({ width, swarm, known, overview, health }: DrawingProps): JSX.Element {
  const names = labels.value;
  const knownOf = ({ fleetId, unit }: Pick<Cluster, "fleetId" | "unit">): KnownSwarm["clusters"][number] | undefined =>
    known?.clusters.find((one) => one.fleetId === fleetId && one.unit === unit);
  const committee = committeeOf(
    health,
    swarm,
    (account, device) => names[account] ?? (device && nameOf(`device ${device.index}`)),
  );
  const sizes = swarm.clusters.map(({ cells }) => cells.length);
  const combs = useMemo(() => sizes.map(combOf), [sizes.join()]);
  const layout = useMemo(() => layoutOf(width, committee, combs), [width, committee.height, combs]);
  const { cellRadius, isRadial } = layout;
  const clusters = swarm.clusters.flatMap((cluster, i) => {
    const [comb, box, own] = [combs[i], layout.combs[i], knownOf(cluster)];
    if (comb === undefined || box === undefined) return [];
    const centre = { x: box.x + box.width / 2, y: box.y + comb.radius * cellRadius };
    const seated = committee.nodes.flatMap(({ seat, device }) =>
      seat !== undefined && device?.cluster === cluster.fleetId ? { seat, index: device.index } : [],
    );
    const seats = cluster.cells.map(({ index: first, last = first }) =>
      seated.filter(({ index }) => first <= index && index <= last).map(({ seat }) => seat),
    );
    const title = titleOf(cluster, names[`fleet ${cluster.fleetId}`] ?? own?.name);
    return { cluster, comb, box, centre, seats, title, looks: looksOf(cluster, own?.cells) };
  });
  const looks = clusters.flatMap((one) => one.looks);
  const unit = Math.max(...swarm.clusters.map((cluster) => cluster.unit));
  const ring = { x: layout.committee.x + committee.ring.x, y: layout.committee.y + committee.ring.y };
  return (
    <>
      <div class="drawing" style={{ height: `${layout.height}px` }}>
        {isRadial && (
          <svg class="lines" aria-hidden="true">
            {clusters.map(({ cluster, centre, comb }) => (
              <path
                key={cluster.fleetId}
                d={lineBetween(ring, committee.ring.radius, centre, comb.radius * cellRadius)}
              />
            ))}
          </svg>
        )}
        <CommitteePicture committee={committee} at={layout.committee} overview={overview} health={health} />
        {clusters.map((props) => (
          <ClusterPicture key={props.cluster.fleetId} {...props} cellRadius={cellRadius} />
        ))}
      </div>
      <Legend
        tally={sumOf(looks)}
        nodes={committee.nodes}
        blocks={
          unit > 1 ? { unit, minority: looks.find(({ minority }) => minority !== undefined)?.minority } : undefined
        }
      />
    </>
  );
}

/** Returns a slightly bent line from the edge of one circle to the edge of another. */
function lineBetween(a: Point, radiusOfA: number, b: Point, radiusOfB: number): string {
  const [dx, dy] = [b.x - a.x, b.y - a.y];
  const length = Math.hypot(dx, dy);
  const along = (distance: number, aside = 0): string =>
    `${a.x + (dx * distance - dy * aside) / length} ${a.y + (dy * distance + dx * aside) / length}`;
  const [start, end] = [radiusOfA, length - radiusOfB];
  return `M${along(start)}Q${along((start + end) / 2, (start - end) / 9)} ${along(end)}`;
}
