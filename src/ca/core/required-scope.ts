/** The scope that a verifier requires of a certificate. */
import { Refusal } from "../../base/encoding/refusal.js";
import { scopesOverlap } from "../../base/statements/scope.js";

export interface ScopeRequirement {
  /** The required scope. */
  readonly scope: string;
  /** `overlap` (default): one scope contains the other. `equal`: both are the same. */
  readonly scopeRule?: "overlap" | "equal";
}

/**
 * Checks that the scope `found` equals or overlaps the required scope, depending on `scopeRule`.
 * @throws Refusal `out-of-scope`
 */
export function checkScope(found: string, { scope, scopeRule }: ScopeRequirement): void {
  const counts = scopeRule === "equal" ? found === scope : scopesOverlap(found, scope);
  if (!counts) throw new Refusal("out-of-scope", `the certificate is valid in ${found}, not in ${scope}`);
}
