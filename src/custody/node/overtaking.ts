/**
 * Rules for stored versions that could undo a change of a key's terms (docs/protocol/custody.md, section 3). A custodian
 * that stays never erases one out of order: another custodian may have completed it, and erased all other versions.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { requestedChange } from "../core/approval.js";
import { type KeyPlan, needsApproval, planId, positionOf, shareCount } from "../core/plan.js";
import { descendsByMandate, supersedes } from "../core/succession.js";
import type { KeptKey } from "./kept-key.js";
import { parentOf } from "./key-versions.js";

const plansOf = (kept: KeptKey | undefined): readonly KeyPlan[] =>
  (kept?.versions ?? []).map(({ record }) => record.plan);

/** Whether a plan would overtake the stored version of a change that is still requested. */
export function overtakesChange(plan: KeyPlan, kept: KeptKey | undefined): boolean {
  const isRequested = (one: KeyPlan): boolean => requestedChange(kept?.changes ?? [], one) !== undefined;
  return plansOf(kept).some((one) => isRequested(one) && overtakes(plan, one, kept));
}

/**
 * Whether a custodian that a customer's complete version leaves out can erase its later versions too. The custodians
 * that stay must be able to use each stored version alone, and must not have erased it for the same reason. A change
 * that removed one of them would be stored here, provided that all versions descend from one stored version.
 */
export function isDispensable(plan: KeyPlan, kept: KeptKey): boolean {
  const plans = plansOf(kept);
  const before = parentOf(plan, kept);
  if (before === undefined || plans.filter((one) => parentOf(one, kept) === undefined).length > 1) return false;
  const staying = before.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  return plans.every((one) => {
    const custodians = one.custodians.filter(({ pin }) => positionOf({ custodians: staying }, pin) !== undefined);
    return custodians.length === staying.length && shareCount({ custodians }) >= one.threshold;
  });
}

/**
 * Reports a stored version that overtakes a customer's finished version.
 * @param pin this custodian's TLS pin
 * @throws SwarmkeepError `custody-overtaken`
 */
export function expectNotOvertaken(plan: KeyPlan, kept: KeptKey | undefined, pin: Uint8Array): void {
  // A custodian that has joined from standby does not hold the versions that link its own to the plan.
  const isRepair = (one: KeyPlan): boolean => positionOf(plan, pin) === undefined && descendsByMandate(one, plan);
  const other = plansOf(kept).find((one) => overtakes(one, plan, kept) && !isRepair(one));
  if (other === undefined) return;
  throw new SwarmkeepError(`the stored version ${other.version} of the key has other settings and takes precedence`, {
    kind: "refused",
    code: "custody-overtaken",
    advice: "Run `swarmkeep keys rotate NAME`, which refreshes the key until that version is erased.",
  });
}

/**
 * Whether `plan` has the customer of `other` but other terms, and would outlast it without descending from it. A plan
 * with the same number and nonce does.
 */
function overtakes(plan: KeyPlan, other: KeyPlan, kept: KeptKey | undefined): boolean {
  const descends = (one: KeyPlan | undefined): boolean =>
    one !== undefined && (equalBytes(planId(one), planId(other)) || descends(parentOf(one, kept)));
  const isRival = equalBytes(plan.customer, other.customer) && needsApproval(plan, other);
  return isRival && !supersedes(other, plan) && !descends(plan);
}
