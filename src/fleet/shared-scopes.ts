/**
 * Overlaps between the groups of fleets. Verifiers admit devices by scope, so a fleet within another's group passes as
 * that one. Areas describe places, and may overlap.
 */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { isGroup, scopeContains, scopesOverlap } from "../base/statements/scope.js";
import type { ScopedFleet } from "../ca/core/issuance-rules.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import type { Fleet } from "../ledger/projection.js";
import type { BatchFacts } from "./batch-folder.js";
import { placeIn } from "./batch-places.js";
import { hasLivingDevice } from "./missing-fleets.js";
import { type IsRevoked, readRevoked } from "./revocation.js";

const SHOWN = 5;

interface Overlap {
  /** One of the given scopes. */
  readonly scope: string;
  readonly fleetId: bigint;
  /** The scope of that fleet which equals it, contains it or lies below it. */
  readonly theirs: string;
}

export function overlapsOf(fleets: Iterable<ScopedFleet>, scopes: readonly string[]): Overlap[] {
  return [...fleets].flatMap(({ fleetId, policy }) =>
    scopes
      .filter(isGroup)
      .flatMap((scope) =>
        [...policy.scopes].filter((one) => scopesOverlap(one, scope)).map((theirs) => ({ scope, fleetId, theirs })),
      ),
  );
}

/** Whether a fleet is the registrar's own and has only revoked devices. Another registrar may still add devices to its fleet. */
export function isAbandoned(fleet: Fleet, account: string, isRevoked: IsRevoked): boolean {
  return fleet.registrar === account && !hasLivingDevice(fleet, isRevoked);
}

/**
 * Returns the overlaps of a registrar's new fleet. An abandoned fleet counts only if its group is narrower, since
 * validators keep the new fleet's devices out of that group.
 */
export async function overlapsOfNewFleet(
  ledger: MeshLedger,
  account: string,
  scopes: readonly string[],
): Promise<Overlap[]> {
  const { fleets } = (await readMeshState(ledger)).projection;
  const overlaps = overlapsOf(fleets.values(), scopes);
  if (overlaps.length === 0) return [];
  const isRevoked = await readRevoked(ledger);
  return overlaps.filter(
    ({ scope, fleetId, theirs }) =>
      !scopeContains(theirs, scope) || !isAbandoned(fleets.get(fleetId) as Fleet, account, isRevoked),
  );
}

/**
 * Checks the scopes of a new fleet against the fleets of all registrars. A fleet that is registered after this check
 * takes the batch's indexes, so the contract refuses the batch.
 * @param first the fleet's first batch, which the transaction of a killed command may have registered by now
 * @throws SwarmkeepError `scope-overlap`
 */
export async function expectSeparateFleet(
  ledger: MeshLedger,
  account: string,
  scopes: readonly string[],
  first: BatchFacts | undefined,
): Promise<void> {
  const { projection } = await readMeshState(ledger);
  if (first !== undefined && placeIn(projection, first) !== undefined) return;
  const overlaps = await overlapsOfNewFleet(ledger, account, scopes);
  if (overlaps.length === 0) return;
  const more = overlaps.length > SHOWN ? [`and ${overlaps.length - SHOWN} more`] : [];
  const found = [...overlaps.slice(0, SHOWN).map(describe), ...more].join("; ");
  throw new SwarmkeepError(`the new fleet would not be separate: ${found}`, {
    kind: "refused",
    code: "scope-overlap",
    advice:
      "Choose a --scope that no fleet has, or add the devices to that fleet. If a fleet has the whole grant, or you want the overlap, repeat the command with --allow-overlap: verifiers of the wider scope then admit both fleets.",
    details: { fleets: [...new Set(overlaps.map(({ fleetId }) => Number(fleetId)))].slice(0, SHOWN) },
  });
}

function describe({ scope, fleetId, theirs }: Overlap): string {
  if (scope === theirs) return `${scope} is the scope of fleet ${fleetId}`;
  return `${scope} ${scopeContains(scope, theirs) ? "contains" : "lies within"} ${theirs} of fleet ${fleetId}`;
}
