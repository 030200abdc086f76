/**
 * Divides the limited capacity for attestation records among the tenants of a mesh (docs/protocol/attestation.md,
 * section 4): equally among registrars, and a registrar's part equally among its fleets, so that registering more
 * fleets gains nothing.
 */
import type { Projection } from "../../ledger/projection.js";

export interface Tenant {
  readonly registrar: string;
  readonly fleetId: bigint;
}

/** Tenant of devices whose registration this validator has not read. */
export const UNKNOWN_TENANT: Tenant = { registrar: "", fleetId: 0n };

export function tenantOf(projection: Projection, index: number): Tenant {
  return projection.fleets.get(projection.batchOf(BigInt(index))?.fleetId ?? 0n) ?? UNKNOWN_TENANT;
}

/** Returns the first item of each group, then the second one of each, and so on. Groups are divided by the further keys. */
function interleaved<T>(items: readonly T[], [keyOf, ...further]: readonly ((item: T) => unknown)[]): readonly T[] {
  if (keyOf === undefined || items.length < 2) return items;
  const groups = new Map<unknown, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  const rounds: T[][] = [];
  for (const group of groups.values()) {
    for (const [round, item] of interleaved(group, further).entries()) (rounds[round] ??= []).push(item);
  }
  return rounds.flat();
}

/**
 * Orders items so that each prefix is shared equally among registrars, their fleets and their devices. Room that one of them does
 * not need goes to the others. Items of one device keep their order.
 */
export function inFairOrder<T>(projection: Projection, items: readonly T[], indexOf: (item: T) => number): T[] {
  const owned = items.map((item) => ({ item, index: indexOf(item), tenant: tenantOf(projection, indexOf(item)) }));
  return interleaved(owned, [
    ({ tenant }) => tenant.registrar,
    ({ tenant }) => tenant.fleetId,
    ({ index }) => index,
  ]).map(({ item }) => item);
}

/** Counts the items of tenants in a common store. */
export class TenantCounts {
  /** Item counts by registrar and fleet. Zero counts are removed. */
  readonly #counts = new Map<string, Map<bigint, number>>();

  /** @returns the fleet's new count */
  change({ registrar, fleetId }: Tenant, by: 1 | -1): number {
    const fleets = this.#counts.get(registrar) ?? new Map<bigint, number>();
    const count = (fleets.get(fleetId) ?? 0) + by;
    if (count > 0) fleets.set(fleetId, count);
    else fleets.delete(fleetId);
    if (fleets.size > 0) this.#counts.set(registrar, fleets);
    else this.#counts.delete(registrar);
    return count;
  }

  /**
   * Returns whether one more item fits into the fleet's max-min fair share of `room`. Other tenants' counts are capped
   * at this tenant's, so that early arrivals cannot use up its share. The total can therefore exceed `room`: the k-th
   * fleet to arrive can still add room / k items.
   */
  hasRoom({ registrar, fleetId }: Tenant, room: number): boolean {
    const own = this.#counts.get(registrar) ?? new Map<bigint, number>();
    const ofFleet = (own.get(fleetId) ?? 0) + 1;
    let ofRegistrar = 1;
    for (const count of own.values()) ofRegistrar += Math.min(count, ofFleet);
    let total = ofRegistrar;
    for (const fleets of this.#counts.values()) {
      if (fleets === own) continue;
      const count = [...fleets.values()].reduce((sum, one) => sum + one, 0);
      total += Math.min(count, ofRegistrar);
    }
    return total <= room;
  }
}
