/** The shapes of cells, drawn around the origin with a radius of 10. Each state has its own, so none depends on colour. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";

import type { State } from "./looks.js";

export const HEXAGON = "M0-8.6 7.45-4.3V4.3L0 8.6-7.45 4.3V-4.3Z";
/** Strokes with round ends; one without a length is a dot. */
const SIGNS: Partial<Record<State, string>> = {
  active: "M0 0h0",
  overdue: "M0-4.2V1M0 4.2h0",
  held: "M-2.1-3.4v6.8M2.1-3.4v6.8",
  revoked: "M-3.2-3.2 3.2 3.2M3.2-3.2-3.2 3.2",
};
/** Divides a block into three faces, so that it looks like a cube. */
const FACES = ["M0 0-7.45-4.3 0-8.6 7.45-4.3Z", "M0 0 7.45-4.3V4.3L0 8.6Z"] as const;

export interface MarkProps {
  readonly state: State;
  readonly isBlock?: boolean;
  readonly minority?: State | undefined;
}

export function Mark({ state, isBlock = false, minority }: MarkProps): JSX.Element {
  // A block of devices in good standing is a plain cube.
  const sign = isBlock && state === "active" ? undefined : SIGNS[state];
  return (
    <>
      <g class={`symbol ${state}`}>
        <path class="shape" d={HEXAGON} />
        {isBlock && <path class="lit" d={FACES[0]} />}
        {isBlock && <path class="shaded" d={FACES[1]} />}
        {sign !== undefined && minority === undefined && <path class="glyph" d={sign} />}
      </g>
      {minority !== undefined && (
        <g class="minority" transform="scale(.66)">
          <Mark state={minority} />
        </g>
      )}
    </>
  );
}

/** A mark outside a comb, beside its explanation. */
export function Sample(props: MarkProps): JSX.Element {
  return (
    <svg class="sample" viewBox="-10 -10 20 20" aria-hidden="true">
      <Mark {...props} />
    </svg>
  );
}

/**
 * Counts the changes of a value, as a key that restarts a highlight. The first known value does not count.
 * @param value undefined while it is unknown
 */
export function useChanges(value: string | number | undefined): number {
  const seen = useRef({ value, changes: 0 }).current;
  if (value !== undefined && seen.value !== undefined && value !== seen.value) seen.changes++;
  seen.value = value;
  return seen.changes;
}
