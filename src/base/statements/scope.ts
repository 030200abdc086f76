/**
 * Scopes, in which certificates are valid (docs/protocol/ledger.md, section 1.3; `contracts/libraries/Scope.sol`):
 * `geo:` and a geohash prefix, or `grp:` and a path of segments.
 */
const GEO = /^geo:[0-9b-hjkmnp-z]{1,12}$/;
const GROUP = /^grp:[a-z0-9-]+(\/[a-z0-9-]+){0,7}$/;

/** Bytes of the longest scope. */
export const MAXIMUM_SCOPE_LENGTH = 64;

export function isScope(text: string): boolean {
  return text.length <= MAXIMUM_SCOPE_LENGTH && (GEO.test(text) || GROUP.test(text));
}

/** Whether a scope is a group, and not an area. */
export const isGroup = (scope: string): boolean => scope.startsWith("grp:");

/** Whether `outer` contains `inner`: any longer geohash, or any deeper path, of the same kind. */
export function scopeContains(outer: string, inner: string): boolean {
  if (!isScope(outer) || !isScope(inner) || !inner.startsWith(outer)) return false;
  return outer.startsWith("geo:") || inner.length === outer.length || inner[outer.length] === "/";
}

/** Whether a certificate for `scope` is valid where `required` is requested: one contains the other. */
export function scopesOverlap(scope: string, required: string): boolean {
  return scopeContains(scope, required) || scopeContains(required, scope);
}
