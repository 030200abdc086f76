/** The terms of a request's new devices. They default to those of `first`, the fleet's first batch. */
import { refused } from "../../base/statements/errors.js";
import { scopeContains } from "../../base/statements/scope.js";
import { nameSpaceOfScope } from "../../ca/core/names/name-grants.js";
import { lifetimeForBudget } from "../../ca/core/outage-budget.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { BatchFacts } from "../../fleet/batch-folder.js";
import { defaultScope } from "../../fleet/default-scope.js";
import { grantOf } from "../../fleet/grants.js";
import type { OnboardRequest } from "../operations/onboard-types.js";

export async function lifetimeOf(
  ledger: MeshLedger,
  request: OnboardRequest,
  first: BatchFacts | undefined,
): Promise<number> {
  return (
    request.lifetimeSeconds ?? first?.lifetimeSeconds ?? lifetimeForBudget(await ledger.contracts.anchor.parameters())
  );
}

/** @throws SwarmkeepError `no-grant`, `option-missing`, `scope-not-allowed` */
export async function scopeOf(
  ledger: MeshLedger,
  account: string,
  { name, grant, scope }: OnboardRequest,
  first: BatchFacts | undefined,
): Promise<string> {
  if (first !== undefined) return scope ?? first.scope;
  const granted = await grantOf(ledger, account, grant === undefined ? undefined : BigInt(grant), {
    needed: scope === undefined ? [] : [scope],
  });
  const scopes = granted.scopes.filter((one) => !nameSpaceOfScope(one));
  if (scope === undefined) return defaultScope(scopes, name);
  if (scopes.some((one) => scopeContains(one, scope))) return scope;
  throw refused(
    "scope-not-allowed",
    `grant ${granted.grantId} has no scope that contains ${scope}`,
    `Use one within ${scopes.join(", ")}.`,
  );
}
