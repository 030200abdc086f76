/** The events of key ceremonies, from which their state machines are replayed. */
import type { LedgerEvent } from "./events.js";
import type { Takeover } from "./offices.js";

export type CeremonyEvent = Extract<LedgerEvent, { contract: "ceremony"; args: { ceremony: bigint } }>;
/** All events of each ceremony in order, the newest ceremony last. */
export type Ceremonies = Map<bigint, CeremonyEvent[]>;

const isActivated = (events: readonly CeremonyEvent[]): boolean => events.some(({ name }) => name === "Activated");

export function addCeremonyEvent(ceremonies: Ceremonies, event: Extract<LedgerEvent, { contract: "ceremony" }>): void {
  if (!("ceremony" in event.args)) return;
  const events = ceremonies.get(event.args.ceremony) ?? [];
  events.push(event as CeremonyEvent);
  ceremonies.set(event.args.ceremony, events);
}

/** Drops the ceremonies that were not activated: a move abandons them with their contract. */
export function abandonCeremonies(ceremonies: Ceremonies): void {
  for (const [id, events] of ceremonies) if (!isActivated(events)) ceremonies.delete(id);
}

/**
 * Keeps the ceremonies of the committee in office and of the previous one, to which office can return; the newest; and
 * the newest activated one, which is the newest after a move.
 * @returns the first block of the kept ones
 */
export function pruneCeremonies(ceremonies: Ceremonies, takeover: Takeover | undefined): number {
  const all = [...ceremonies];
  const newest = [all.at(-1), all.findLast(([, events]) => isActivated(events))].map((entry) => entry?.[0]);
  const kept = new Set([takeover?.office.ceremony, takeover?.before?.ceremony, ...newest]);
  for (const [id] of all) if (!kept.has(id)) ceremonies.delete(id);
  return Math.min(...[...ceremonies.values()].flatMap(([started]) => started?.blockNumber ?? []));
}
