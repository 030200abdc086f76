/** Keeps the ledger events of each key ceremony, so that a member can rebuild a ceremony's state by replaying them. */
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
 * Discards old ceremonies. Keeps the current committee's, the previous committee's (which may return to office), the
 * newest, and the newest activated ceremony (which becomes the newest after a move).
 * @returns the block in which the oldest kept ceremony started
 */
export function pruneCeremonies(ceremonies: Ceremonies, takeover: Takeover | undefined): number {
  const all = [...ceremonies];
  const newest = [all.at(-1), all.findLast(([, events]) => isActivated(events))].map((entry) => entry?.[0]);
  const kept = new Set([takeover?.office.ceremony, takeover?.before?.ceremony, ...newest]);
  for (const [id] of all) if (!kept.has(id)) ceremonies.delete(id);
  return Math.min(...[...ceremonies.values()].flatMap(([started]) => started?.blockNumber ?? []));
}
