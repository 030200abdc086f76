/** The change that gives a subkey the terms of its main key. Approvers and the customer each derive it, and have to get the same one. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { isAmong } from "../../core/approval.js";
import { type KeyPlan, positionOf, shareCount } from "../../core/plan.js";
import { termsForSlot } from "../../core/subkeys.js";
import type { Rotation } from "../custody-keys.js";
import type { Subkey } from "./names.js";

/** @param main the plan of the main key, in force or requested */
export function rotationTowards(main: KeyPlan, subkey: Subkey): Rotation {
  const { plan: before } = subkey.record;
  const { customer, threshold, custodians, policy, mandate } = termsForSlot(main, subkey);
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
      // A stolen client can cancel a handover that removes another approver as well.
      ...(approvers && !isHandover && { approvers }),
    },
    mandate: mandate && { standby: mandate.standby, silence: mandate.silence, refresh: mandate.refresh },
  };
}

function has(plan: KeyPlan, pin: Uint8Array): boolean {
  return positionOf(plan, pin) !== undefined;
}

/** Whether the subkey differs only by custodians from standby. The one that was replaced there must not return. */
function isRepairOf(subkey: KeyPlan, main: KeyPlan): boolean {
  const standby = (main.mandate?.standby ?? []).map(({ pin }) => pin);
  return (
    subkey.mandate !== undefined &&
    subkey.custodians.length === main.custodians.length &&
    shareCount(subkey) === shareCount(main) &&
    subkey.custodians.every(({ pin }) => has(main, pin) || isAmong(standby, pin))
  );
}
