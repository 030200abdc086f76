/** The scope of a new fleet for which the registrar has chosen none. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { isGroup, isScope } from "../base/statements/scope.js";

/**
 * Returns the group with a fleet's name below a granted group. Each label of a scope is part of a DNS name, so other
 * characters than letters, digits and inner hyphens become hyphens or are left out.
 * @returns undefined for an area, and if the result would not be a scope
 */
export function groupBelow(granted: string, name: string): string | undefined {
  const label = name.toLowerCase().replace(/[^a-z0-9]/g, "-");
  const scope = `${granted}/${label.replace(/^-+|-+$/g, "")}`;
  return isGroup(granted) && isScope(scope) ? scope : undefined;
}

/**
 * @param granted the scopes for devices in the fleet's grant
 * @throws SwarmkeepError `option-missing`
 */
export function defaultScope(granted: readonly string[], name: string): string {
  const [only = ""] = granted;
  const scope = granted.length === 1 ? groupBelow(only, name) : undefined;
  if (scope !== undefined) return scope;
  const reason =
    granted.length === 1 && isGroup(only)
      ? `its name makes no group below ${only} with at most 8 labels and 64 characters`
      : `its grant has ${granted.join(", ") || "names only"}`;
  throw new SwarmkeepError(`the fleet ${name} needs a scope: ${reason}`, {
    kind: "usage",
    code: "option-missing",
    advice: "Choose the devices' scope with --scope: one of the grant's, or one within it.",
  });
}
