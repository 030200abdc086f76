/** The scope that a verifier requires of a certificate. */
import { Refusal } from "../../base/encoding/refusal.js";
import { isScope, scopeContains, scopesOverlap } from "../../base/statements/scope.js";

export interface ScopeRequirement {
  /** The required scope. */
  readonly scope: string;
  /**
   * `overlap` (default): a group has to be the required one or lie below it, and an area may also contain the required
   * one. `equal`: both scopes are the same.
   */
  readonly scopeRule?: "overlap" | "equal";
}

/**
 * Checks that the scope `found` meets the requirement.
 * @throws Refusal `out-of-scope`, also for every certificate if the required scope is missing or malformed
 */
export function checkScope(found: string, { scope, scopeRule }: ScopeRequirement): void {
  if (typeof scope !== "string" || !isScope(scope)) {
    throw new Refusal("out-of-scope", `the required scope ${JSON.stringify(scope)} is not a valid scope`, {
      advice: "Give the verifier a scope such as grp:local/doors or geo:u33d.",
    });
  }
  if (!meets(found, scope, scopeRule)) {
    throw new Refusal("out-of-scope", `the certificate is valid in ${found}, not in ${scope}`);
  }
}

function meets(found: string, required: string, rule: ScopeRequirement["scopeRule"] = "overlap"): boolean {
  // A misspelt rule gets the strict meaning.
  if (rule !== "overlap") return found === required;
  return required.startsWith("geo:") ? scopesOverlap(found, required) : scopeContains(required, found);
}
