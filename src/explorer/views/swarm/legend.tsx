/** The key to the shapes that the picture has at present. Each entry leads to the list of such devices or validators. */
import type { ComponentChildren, JSX } from "preact";

import { count } from "../../web/format.js";
import { ValidatorMark } from "./committee.js";
import { STATES, type State, type Tally, WORDS } from "./looks.js";
import { Sample } from "./marks.js";
import type { ValidatorNode } from "./validators.js";

const LISTS: Readonly<Record<State, string>> = {
  active: "/inventory?state=active",
  registered: "/fleets",
  "never-enrolled": "/inventory?state=never-enrolled",
  overdue: "/inventory?state=overdue",
  held: "/revocation",
  revoked: "/revocation",
};

const ROLES = [
  ["seat", "member up", undefined, (node) => node.seat !== undefined && node.device === undefined],
  ["device with a seat", "member up", undefined, (node) => node.seat !== undefined && node.device !== undefined],
  ["candidate", "candidate up", undefined, (node) => node.seat === undefined],
  ["silent or waiting", "member doubtful", "!", (node) => node.presence === "doubtful"],
  ["down or not eligible", "member down", "✕", (node) => node.presence === "down"],
  ["empty seat", "member vacant", undefined, (node) => node.presence === "vacant"],
] as const satisfies readonly (readonly [string, string, string | undefined, (node: ValidatorNode) => boolean])[];

export interface LegendProps {
  readonly tally: Tally;
  readonly nodes: readonly ValidatorNode[];
  /** The size of the blocks, and a state that only some devices of one have; undefined without blocks. */
  readonly blocks: { readonly unit: number; readonly minority: State | undefined } | undefined;
}

export function Legend({ tally, nodes, blocks }: LegendProps): JSX.Element {
  return (
    <ul class="legend">
      {nodes.some(({ seat }) => seat !== undefined) && (
        <Entry path="/ceremonies" words="key share">
          <svg class="sample share up" viewBox="-10 -10 20 20" aria-hidden="true">
            <path d="M-9-1A16 16 0 0 1 9-1L6 4A10 10 0 0 0-6 4Z" />
          </svg>
        </Entry>
      )}
      {ROLES.filter(([, , , isOne]) => nodes.some(isOne)).map(([words, style, sign]) => (
        <Entry key={words} path="/validators" words={words}>
          <span class={style}>
            <ValidatorMark isDevice={words.startsWith("device")} text={sign} />
          </span>
        </Entry>
      ))}
      {STATES.filter((state) => tally[state] > 0).map((state) => (
        <Entry key={state} path={LISTS[state]} words={`${count(tally[state])} ${WORDS[state]}`}>
          <Sample state={state} />
        </Entry>
      ))}
      {blocks !== undefined && (
        <Entry path="/fleets" words={`block of ${count(blocks.unit)}; click to open`}>
          <Sample state="registered" isBlock />
        </Entry>
      )}
      {blocks?.minority !== undefined && (
        <Entry path={LISTS[blocks.minority]} words={`some ${WORDS[blocks.minority]}`}>
          <Sample state="registered" minority={blocks.minority} isBlock />
        </Entry>
      )}
    </ul>
  );
}

function Entry({ path, words, children }: { path: string; words: string; children: ComponentChildren }): JSX.Element {
  return (
    <li>
      <a href={path}>
        {children}
        {words}
      </a>
    </li>
  );
}
