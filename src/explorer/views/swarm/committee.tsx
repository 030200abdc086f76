/** The centre of the picture: the seats around their key, of which each holds one share, and the candidates. */
import type { JSX } from "preact";

import { presentViews } from "../../web/data.js";
import { count } from "../../web/format.js";
import type { Health, Overview } from "../overview/view.js";
import type { Point } from "./layout.js";
import { HEXAGON, useChanges } from "./marks.js";
import type { Committee, Presence, ValidatorNode } from "./validators.js";

/** Radius of the ring of shares. */
const KEY_RADIUS = 58;
const SIGNS: Partial<Record<Presence, string>> = { doubtful: "!", down: "✕" };

export interface CommitteeProps {
  readonly committee: Committee;
  readonly at: Point;
  readonly overview: Pick<Overview, "office" | "ceremony">;
  readonly health: Health;
}

export function CommitteePicture({ committee, at, overview, health }: CommitteeProps): JSX.Element {
  const { width, height, ring, nodes, candidates } = committee;
  const seats = nodes.filter(({ seat }) => seat !== undefined);
  const signatures = useChanges(health.signature?.source.hash);
  const isRunning = overview.ceremony !== undefined && overview.ceremony.ended === undefined;
  return (
    <div class="committee" style={{ left: `${at.x}px`, top: `${at.y}px`, width: `${width}px`, height: `${height}px` }}>
      <svg width={width} height={height} aria-hidden="true">
        <g transform={`translate(${ring.x} ${ring.y})`}>
          <circle class={isRunning ? "orbit handover" : "orbit"} r={ring.radius} />
          {seats.map(({ key, angle = 0, presence }) => (
            <Share key={key} angle={angle} presence={presence} seats={seats.length} length={ring.radius} />
          ))}
          {signatures > 0 && <circle key={signatures} class="signed" r={KEY_RADIUS + 6} />}
        </g>
      </svg>
      <Quorum at={ring} overview={overview} isLost={(health.spare ?? 0) < 0} />
      {candidates !== undefined && (
        <a class="candidates" href="/validators" style={{ top: `${candidates.y}px` }}>
          {candidates.words}
        </a>
      )}
      {/* A fixed order keeps each element in the document, so that it glides to a new seat. */}
      {nodes
        .toSorted((a, b) => a.key.localeCompare(b.key))
        .map((node) => (
          <Validator key={node.key} node={node} isNameAbove={node.y < ring.y - ring.radius / 2} />
        ))}
    </div>
  );
}

/** A seat's share of the key: a piece of the inner ring, and the line to its seat. */
function Share(props: { angle: number; presence: Presence; seats: number; length: number }): JSX.Element {
  const { angle, presence, seats, length } = props;
  const half = Math.PI / seats - Math.min(0.06, 0.8 / seats);
  const edge = (radius: number, side: number): string => `${radius * Math.cos(half)} ${side * radius * Math.sin(half)}`;
  const [inner, outer] = [KEY_RADIUS - 5, KEY_RADIUS + 5];
  return (
    <g class={`share ${presence}`} transform={`rotate(${(180 * angle) / Math.PI})`}>
      <line x1={outer} x2={length} />
      <path
        d={`M${edge(outer, -1)}A${outer} ${outer} 0 0 1 ${edge(outer, 1)}L${edge(inner, 1)}A${inner} ${inner} 0 0 0 ${edge(inner, -1)}Z`}
      />
    </g>
  );
}

function Quorum(props: { at: Point; overview: CommitteeProps["overview"]; isLost: boolean }): JSX.Element {
  const { office, ceremony } = props.overview;
  const running = ceremony?.ended === undefined ? ceremony : undefined;
  const rotations = useChanges(office?.epoch);
  const style = { left: `${props.at.x}px`, top: `${props.at.y}px` };
  if (office === undefined)
    return (
      <a class="quorum" style={style} href="/ceremonies">
        <strong>No key</strong> <span>{running === undefined ? "no committee yet" : "being generated"}</span>
      </a>
    );
  const epoch = presentViews.value?.has("draws") === true ? `/epochs/${office.epoch}` : "/validators";
  return (
    <a
      class={props.isLost ? "quorum lost" : "quorum"}
      style={style}
      href={running === undefined ? epoch : `/ceremonies/${running.ceremony}`}
    >
      <span>epoch {count(office.epoch)}</span>{" "}
      <strong>{props.isLost ? `needs ${office.t}` : `${office.t} of ${office.n}`}</strong>{" "}
      <span>{props.isLost ? "✕ no quorum" : running === undefined ? "must sign" : "handing over"}</span>
      {rotations > 0 && <i key={rotations} class="changed" />}
    </a>
  );
}

function Validator({ node, isNameAbove }: { node: ValidatorNode; isNameAbove: boolean }): JSX.Element {
  const { x, y, radius, seat, device, presence, name, words, path } = node;
  const changes = useChanges(`${seat === undefined} ${presence}`);
  const size = `${2 * radius}px`;
  return (
    <a
      href={path}
      class={`validator ${presence} ${seat === undefined ? "candidate" : "member"}`}
      style={{ translate: `${x - radius}px ${y - radius}px`, width: size, height: size }}
      aria-label={words}
    >
      <ValidatorMark isDevice={device !== undefined} text={SIGNS[presence] ?? seat} />{" "}
      {name !== undefined && <bdi class={isNameAbove ? "above" : "below"}>{name}</bdi>}
      {changes > 0 && <i key={changes} class="changed" />}
    </a>
  );
}

/** A server is a circle, and a device a hexagon like its cell. */
export function ValidatorMark({ isDevice, text }: { isDevice: boolean; text?: string | number }): JSX.Element {
  return (
    <svg viewBox="-10 -10 20 20" class={isDevice ? "device" : "server"} aria-hidden="true">
      {isDevice ? <path d={HEXAGON} transform="scale(1.2)" /> : <circle r="9.2" />}
      <text>{text}</text>
    </svg>
  );
}
