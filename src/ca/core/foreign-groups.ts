/**
 * Keeps the devices of a fleet out of the narrower groups of other fleets (docs/protocol/certificates.md, section 3).
 * Verifiers tell fleets apart by scope, and a device may otherwise choose any scope within its fleet's.
 */
import { SwarmkeepError, refused } from "../../base/statements/errors.js";
import { isGroup, scopeContains } from "../../base/statements/scope.js";
import type { IssuanceContext, ScopedFleet } from "./issuance-rules.js";

/** A member's own records of a device's scopes. Neither depends on what the requester says. */
export interface KnownScopes {
  /** Returns the scope that the registrar has signed for the device's batch. */
  readonly givenScopeOf?: ((index: number) => string | undefined) | undefined;
  /** Whether the record of certificates has one of the device with this scope. */
  readonly hasHeldScope?: ((index: number, scope: string) => boolean) | undefined;
}

interface ForeignGroup {
  readonly fleetId: number;
  readonly group: string;
}

/**
 * Returns a group of another fleet that contains `scope`, and is narrower than each of the own scopes that do.
 * @param fleets called only for a group that is not itself one of `own`
 */
export function foreignGroupOf(
  scope: string,
  own: readonly string[],
  fleets: () => Iterable<ScopedFleet>,
): ForeignGroup | undefined {
  if (!isGroup(scope) || own.includes(scope)) return undefined;
  const ownLength = Math.max(...own.filter((one) => scopeContains(one, scope)).map(({ length }) => length));
  for (const { fleetId, policy } of fleets()) {
    const group = policy.scopes.find((one) => one.length > ownLength && scopeContains(one, scope));
    if (group !== undefined) return { fleetId: Number(fleetId), group };
  }
  return undefined;
}

/**
 * Checks a scope that the device has chosen: one that no code in its request states, and no certificate of the
 * current group keys.
 * @throws SwarmkeepError `scope-not-allowed`
 */
export function checkChosenScope({ request, device, ledger }: IssuanceContext, known: KnownScopes): void {
  const { index, scope } = request;
  if (known.givenScopeOf?.(index) === scope) return;
  const foreign = foreignGroupOf(scope, device.policy.scopes, ledger.fleets);
  if (foreign === undefined || known.hasHeldScope?.(index, scope) === true) return;
  throw refused(
    "scope-not-allowed",
    `device ${index} cannot take ${scope}: the group ${foreign.group} belongs to fleet ${foreign.fleetId}`,
    "Keep the device's scope, or choose one outside that group. If its batch has this scope, ask the registrar to update Swarmkeep and restart `swarmkeep fleet run`, which confirms it.",
    { index, scope, ...foreign },
  );
}

/** Returns the device of an error of `checkChosenScope`, which a missed page can cause; undefined for any other error. */
export function deviceInForeignGroup(error: unknown): number | undefined {
  const isForeign = error instanceof SwarmkeepError && error.code === "scope-not-allowed" && "group" in error.details;
  return isForeign ? (error.details["index"] as number) : undefined;
}
