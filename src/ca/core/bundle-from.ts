/**
 * Selects the part of a trust bundle that a device needs if it already trusts a generation
 * (docs/protocol/certificates.md, section 1). That part is a valid bundle by itself, and does not grow with re-keys.
 */
import type { Succession } from "../../committee/core/succession.js";
import type { RootHistoryFields } from "./roots/root-history.js";

/** The query parameter with the device's generation. */
export const FROM = "from";

/** The entries that each re-key adds to a bundle, oldest first. */
export interface Generations<Certificate> {
  /** Cross-certificates, by generation. */
  readonly certified: ReadonlyMap<number, Certificate>;
  readonly successions: readonly Succession[];
}

export function generationsFrom<Certificate>(
  trusted: number,
  { certified, successions }: Generations<Certificate>,
  history: Pick<RootHistoryFields, "generation" | "earlier"> | undefined,
): Generations<Certificate> {
  const lastCertified = Math.max(...certified.keys());
  const newest = Math.max(lastCertified, ...successions.map(({ generation }) => generation));
  // Begin before the newest keys at the latest, since the succession to them defines the transition period.
  const starts = [...certified.keys(), ...(history?.earlier ?? []).map(({ generation }) => generation)].filter(
    (generation) => generation <= Math.min(trusted, newest - 1),
  );
  if (starts.length === 0) return { certified, successions };
  const start = Math.max(...starts);
  const later = successions.filter(({ generation }) => generation > start);
  const isNeeded = (generation: number): boolean =>
    generation === lastCertified ||
    generation === history?.generation ||
    (generation >= start && later.every((link) => link.generation !== generation));
  return { certified: new Map([...certified].filter(([generation]) => isNeeded(generation))), successions: later };
}
