/**
 * Finds fleets that a verifier cannot tell apart by scope. A device chooses the scope of each certificate within those
 * of its fleet, so a device of `grp:devices` can renew as `grp:devices/plant`.
 */
import { scopeContains } from "../base/statements/scope.js";

const SHOWN = 3;

export const AUTHORISE_BY_NAME =
  "Let servers authorise these devices by name, and give each new fleet a sibling scope with --scope (docs/operate/gateway.md#admit-one-fleet).";

type Fleets = ReadonlyMap<bigint, { readonly policy: { readonly scopes: readonly string[] } }>;

/** Describes the fleets of any registrar whose scopes contain this fleet's, or lie within them; undefined if none does. */
export function sharedScopes(fleets: Fleets, fleetId: bigint): string | undefined {
  const own = fleets.get(fleetId)?.policy.scopes ?? [];
  const found: string[] = [];
  for (const [other, { policy }] of fleets) {
    if (other === fleetId) continue;
    const [first] = own.flatMap((one) => policy.scopes.flatMap((its) => overlapOf(fleetId, one, other, its) ?? []));
    if (first !== undefined) found.push(first);
  }
  if (found.length === 0) return undefined;
  const more = found.length > SHOWN ? [`${found.length - SHOWN} further fleets overlap likewise`] : [];
  return [...found.slice(0, SHOWN), ...more].join("; ");
}

function overlapOf(fleet: bigint, scope: string, other: bigint, otherScope: string): string | undefined {
  if (scope === otherScope)
    return `fleets ${fleet < other ? `${fleet} and ${other}` : `${other} and ${fleet}`} share the scope ${scope}, so their devices can pass as each other's`;
  if (scopeContains(otherScope, scope)) return overlapOf(other, otherScope, fleet, scope);
  if (!scopeContains(scope, otherScope)) return undefined;
  return `the scope ${scope} of fleet ${fleet} contains ${otherScope} of fleet ${other}, so its devices can pass as that fleet's`;
}
