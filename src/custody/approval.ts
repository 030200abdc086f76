/**
 * Approval of a change that gives shares to new custodians or replaces the policy. The customer alone cannot make it: each old
 * custodian accepts it only after other users of the key have requested the same change, or after the delay of the policy, during
 * which every user can cancel it. A policy can require both.
 */
import { equalBytes } from "../crypto/bytes.js";
import { SwarmkeepError } from "../statements/errors.js";
import { when } from "../statements/time.js";
import { type KeyPlan, encodePlan } from "./plan.js";
import type { KeyPolicy } from "./policy.js";

/** A requested change, as a custodian stores it. */
export interface RequestedChange {
  /** The plan without its nonce, which differs in each attempt. */
  readonly plan: Uint8Array;
  /** Pins of the clients that have requested it. */
  readonly users: readonly Uint8Array[];
  /** Seconds since 1970 from which the customer's request is sufficient. */
  readonly due: number;
}

export interface ApprovalTimes {
  readonly nowSeconds: number;
  /** Seconds in which a change can be cancelled, by the policy in force: the next one could have a shorter delay. */
  readonly delay: number;
  readonly rule: ChangeRule;
}

/** Requirements of a change, by the policy in force. */
export interface ChangeRule {
  /** Of other users. */
  readonly approvals: number;
  /** Whether it takes the approvals and the delay, instead of either. */
  readonly needsBoth: boolean;
}

/** With fewer approvals than operations and deletions take, a change of the policy would be a way around these. */
export function changeRule({ approvals = 0, deletionApprovals = 0, changeApprovals = 0 }: KeyPolicy): ChangeRule {
  return { approvals: Math.max(1, approvals, deletionApprovals, changeApprovals), needsBoth: changeApprovals > 0 };
}

function withoutNonce(plan: KeyPlan): Uint8Array {
  return encodePlan({ ...plan, nonce: new Uint8Array(16) });
}

/**
 * Adds a request of `user`. Each user has one at a time: a request for another change replaces its own previous one, and the delays of
 * changes that others have requested go on.
 * @returns `known` itself if it has the request
 */
export function requestChange(
  known: readonly RequestedChange[],
  plan: KeyPlan,
  user: Uint8Array,
  { nowSeconds, delay }: ApprovalTimes,
): readonly RequestedChange[] {
  const same = requestedChange(known, plan);
  const isUser = (one: Uint8Array): boolean => equalBytes(one, user);
  if (same?.users.some(isUser) === true) return known;
  const others = known
    .filter((change) => change !== same)
    .map((change) => ({ ...change, users: change.users.filter((one) => !isUser(one)) }))
    .filter(({ users }) => users.length > 0);
  const change = same ?? { plan: withoutNonce(plan), users: [], due: nowSeconds + delay };
  return [...others, { ...change, users: [...change.users, user] }];
}

export function requestedChange(known: readonly RequestedChange[], plan: KeyPlan): RequestedChange | undefined {
  const encoded = withoutNonce(plan);
  return known.find((change) => equalBytes(change.plan, encoded));
}

/** When the customer may carry out the change at the earliest, in seconds since 1970; 0 if it may now. */
export function acceptedFrom(
  change: RequestedChange,
  { customer }: KeyPlan,
  { nowSeconds, rule }: ApprovalTimes,
): number {
  const isApproved = change.users.filter((user) => !equalBytes(user, customer)).length >= rule.approvals;
  const isDue = nowSeconds >= change.due;
  return (rule.needsBoth ? isApproved && isDue : isApproved || isDue) ? 0 : change.due;
}

/** @throws SwarmkeepError `custody-approval` unless this change was requested, and approved or due */
export function expectApproved(known: readonly RequestedChange[], plan: KeyPlan, times: ApprovalTimes): void {
  const change = requestedChange(known, plan);
  const from = change ? acceptedFrom(change, plan, times) : times.nowSeconds + times.delay;
  if (from !== 0) throw awaitingApproval(from, times.rule);
}

/** @param from seconds since 1970 */
export function awaitingApproval(from: number, { approvals, needsBoth }: ChangeRule): SwarmkeepError {
  const others = approvals === 1 ? "another user approves" : `${approvals} other users approve`;
  return new SwarmkeepError(
    `custodians accept this change from ${when(from)} on, ${needsBoth ? "if" : "or once"} ${others}`,
    {
      kind: "refused",
      code: "custody-approval",
      advice:
        "Have other users of the key run the same command, or wait for that time; then run it again. `swarmkeep keys rotate NAME --cancel` cancels the change.",
      details: { from },
    },
  );
}
