/**
 * Computes the resharing ("rotation") that gives a subkey the same customer, custodians and policy as its main key.
 * Approvers and the customer compute it independently, and must get the same result.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { isAmong, missingApprovers } from "../../core/approval.js";
import { type KeyPlan, positionOf, shareCount } from "../../core/plan.js";
import type { KeyPolicy } from "../../core/policy.js";
import { termsForSlot } from "../../core/subkeys.js";
import type { Rotation } from "../custody-keys.js";
import type { Subkey } from "./names.js";

/**
 * Returns the changes that align a subkey with its main key.
 * @param main the plan of the main key, in force or requested
 */
export function rotationTowards(main: KeyPlan, subkey: Subkey): Rotation {
  const { plan: before } = subkey.record;
  const terms = termsForSlot(main, subkey);
  const { customer, threshold, custodians, policy, mandate } = terms;
  const { users, approvers, ...rules } = policy;
  const isHandover = !equalBytes(customer, before.customer);
  const others = users.filter((one) => !equalBytes(one, customer));
  const othersBefore = before.policy.users.filter((one) => !equalBytes(one, before.customer));
  const hasUsers = others.length === othersBefore.length && others.every((one) => isAmong(othersBefore, one));
  const isRepaired = isRepairOf(before, main);
  return {
    customer,
    threshold: Math.max(threshold, before.threshold),
    without: isRepaired ? [] : before.custodians.map(({ pin }) => pin).filter((pin) => !has(main, pin)),
    custodians: isRepaired ? custodians.filter(({ pin }) => has(before, pin)) : custodians,
    policy: {
      hours: [],
      approvals: 0,
      deletionApprovals: 0,
      changeApprovals: 0,
      ...rules,
      ...(!hasUsers && { users: others }),
      ...(approvers && (isHandover ? approversInHandover(terms, before) : { approvers })),
    },
    mandate: mandate && { standby: mandate.standby, silence: mandate.silence, refresh: mandate.refresh },
  };
}

/**
 * A key handover removes none of a subkey's other approvers. The old client, which may be stolen, cannot cancel a
 * change that removes only itself, but it could cancel one that also removes another approver. The main key's approvers
 * are added if too few remain, as when one of them becomes the customer.
 */
function approversInHandover({ customer, policy }: KeyPlan, before: KeyPlan): Pick<KeyPolicy, "approvers"> {
  const kept = (before.policy.approvers ?? []).filter((one) => !isAmong([before.customer, customer], one));
  if (missingApprovers({ customer, policy: { ...policy, approvers: kept } }) === 0) return {};
  const { approvers = [] } = policy;
  return { approvers: [...approvers, ...kept.filter((one) => !isAmong(approvers, one))] };
}

/**
 * Checks that new custodians will admit the subkeys after a key handover of their main key. If too few custodians stay
 * to vouch for a subkey, it needs the main key's approvers, which a key handover does not give it.
 * @throws SwarmkeepError `custody-subkey`
 */
export function expectSubkeysFollow(main: KeyPlan, rotation: Rotation): void {
  const { customer = main.customer, threshold = main.threshold, without, custodians: given = [], policy } = rotation;
  const custodians = main.custodians
    .filter(({ pin }) => !isAmong(without, pin))
    .map((one) => given.find(({ pin }) => equalBytes(pin, one.pin)) ?? one);
  const isRaised = threshold > main.threshold && threshold > shareCount({ custodians });
  if (equalBytes(customer, main.customer) || policy?.approvers === undefined || !isRaised) return;
  throw new SwarmkeepError(
    `a key handover that names approvers and raises the threshold to ${threshold} would leave the key's versions with the previous client`,
    {
      kind: "usage",
      code: "custody-subkey",
      advice: "Hand the key over without `--approver`, and change the approvers afterwards.",
      details: { threshold },
    },
  );
}

function has(plan: KeyPlan, pin: Uint8Array): boolean {
  return positionOf(plan, pin) !== undefined;
}

/**
 * Whether the subkey's custodians differ from the main key's only by standby replacements. The rotation must not bring
 * a replaced custodian back.
 */
function isRepairOf(subkey: KeyPlan, main: KeyPlan): boolean {
  const standby = (main.mandate?.standby ?? []).map(({ pin }) => pin);
  return (
    subkey.mandate !== undefined &&
    subkey.custodians.length === main.custodians.length &&
    shareCount(subkey) === shareCount(main) &&
    subkey.custodians.every(({ pin }) => has(main, pin) || isAmong(standby, pin))
  );
}
