/**
 * Approval of deletions, and of changes of policy, custodians or customer (docs/protocol/custody.md, section 1).
 * Each takes a quorum of the key's approvers and then the delay of its policy, during which it can be cancelled. Every
 * custodian checks both by the policy in force.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type Caller, expectFirstVote, idsOf, isSameClient } from "./caller.js";
import { type KeyPlan, decodePlan, encodePlan, termsOf } from "./plan.js";
import type { KeyPolicy } from "./policy.js";
import { isPin } from "./users.js";

/** A requested change, as a custodian stores it. */
export interface RequestedChange {
  /**
   * The encoded plan. Only its settings are compared, not its version, so that the request survives a share refresh.
   */
  readonly plan: Uint8Array;
  /** Approvers that have requested it. */
  readonly users: readonly Uint8Array[];
  /** End of the delay, in seconds since 1970. It is set anew when the last approval arrives. */
  readonly due: number;
}

/** A requested change with the clients behind its votes, which only the custodian knows. */
export interface KeptChange extends RequestedChange {
  /** Those of `users` that have aliases. */
  readonly voters?: readonly Caller[];
  /** Approvers that the change removes, and that have asked to cancel it. */
  readonly objectors?: readonly Caller[];
}

type Parties = Pick<KeyPlan, "customer" | "policy">;

export function isAmong(all: readonly Uint8Array[], user: Uint8Array): boolean {
  return all.some((one) => equalBytes(one, user));
}

/**
 * Returns the customer and the other approvers. Policies written by older software name no approvers, so the key's
 * users act as its approvers.
 */
export function approversOf({ customer, policy }: Parties): readonly Uint8Array[] {
  const all = [customer, ...(policy.approvers ?? policy.users)];
  return all.filter((one, i) => !isAmong(all.slice(0, i), one));
}

/** Returns everyone who may read a key's state and cancel requests. */
export function membersOf({ customer, policy }: Parties): readonly Uint8Array[] {
  return [customer, ...policy.users, ...(policy.approvers ?? [])];
}

/**
 * Returns the number of approvals that a change needs: at least as many as an operation or a deletion. Otherwise a
 * policy change could be used to bypass their requirements.
 */
function mostApprovals({ approvals = 0, deletionApprovals = 0, changeApprovals = 0 }: KeyPolicy): number {
  return Math.max(1, approvals, deletionApprovals, changeApprovals);
}

/**
 * Number of approvals that a request needs besides the requester's. It is 0 only for a single-user key from older
 * software.
 */
export function approvalsFor(request: "change" | "deletion", plan: Parties): number {
  const { policy } = plan;
  const named = request === "change" ? mostApprovals(policy) : Math.max(1, policy.deletionApprovals ?? 0);
  return Math.min(named, approversOf(plan).length - 1);
}

/** Number of approvers to add so that a quorum remains after any one approver is lost. */
export function missingApprovers({ customer, policy }: Parties): number {
  const named = approversOf({ customer, policy: { ...policy, approvers: policy.approvers ?? [] } });
  return Math.max(0, mostApprovals(policy) + 2 - named.length);
}

/**
 * Checks that a key has one approver more than its quorum needs, so that losing one does not block all changes. Applies
 * to new keys, and to changes of the approvers or their quorum.
 * @throws SwarmkeepError `custody-approvers`
 */
export function expectSpareApprover(plan: Parties, before?: Parties): void {
  const deciding = (one: Parties): string => `${approversOf(one).join(" ")} ${mostApprovals(one.policy)}`;
  const missing = missingApprovers(plan);
  if (missing === 0 || (before !== undefined && deciding(plan) === deciding(before))) return;
  const needed = mostApprovals(plan.policy) + 1;
  throw new SwarmkeepError(
    `the key needs ${needed} approvers besides its customer so that one can be lost, and has ${needed - missing}`,
    {
      kind: "usage",
      code: "custody-approvers",
      advice: "Name all of them with --approver. `swarmkeep keys recovery NAME FILE` makes a new one.",
      details: { missing },
    },
  );
}

/** Identifies a change for those who approve it. */
export function changeDigest(plan: KeyPlan): Uint8Array {
  return sha256(termsOf(plan));
}

export function requestedChange<T extends RequestedChange>(known: readonly T[], plan: KeyPlan): T | undefined {
  const terms = termsOf(plan);
  return known.find((change) => equalBytes(termsOf(decodePlan(change.plan)), terms));
}

/** Approvals that a change still lacks. @param before the plan in force, as in all functions here */
export function missingApprovals({ users }: Pick<RequestedChange, "users">, before: KeyPlan): number {
  const given = approversOf(before).filter((one) => isAmong(users, one)).length;
  return Math.max(0, approvalsFor("change", before) + 1 - given);
}

/**
 * Records that a caller requests a change. An approver can back only one change at a time, so its previous request is
 * withdrawn.
 * @returns `known` itself if the request is already recorded
 * @throws SwarmkeepError `custody-approver`, `custody-second-vote`
 */
export function requestChange(
  known: readonly KeptChange[],
  plan: KeyPlan,
  caller: Caller,
  before: KeyPlan,
  nowSeconds: number,
): readonly KeptChange[] {
  const { user, aliases = [] } = caller;
  expectApprover(before, user);
  const same = requestedChange(known, plan);
  if (same !== undefined && isAmong(same.users, user)) return known;
  const { users = [], voters = [] } = same ?? {};
  const standing = voters.filter((one) => isAmong(users, one.user));
  expectFirstVote([...users.map((one) => ({ user: one })), ...standing], caller);
  const others = known
    .filter((change) => change !== same)
    .map((change) => ({ ...change, users: change.users.filter((one) => !equalBytes(one, user)) }))
    .filter((change) => change.users.length > 0);
  const isRunning = same !== undefined && missingApprovals(same, before) === 0;
  const due = isRunning ? same.due : nowSeconds + before.policy.deletionDelay;
  const votes = { users: [...users, user], voters: aliases.length === 0 ? standing : [...standing, caller] };
  return [...others, { ...same, plan: encodePlan(plan), ...votes, due }];
}

/**
 * Checks that `user` is the key's customer or one of its approvers.
 * @throws SwarmkeepError `custody-approver`
 */
export function expectApprover(plan: KeyPlan, user: Uint8Array): void {
  if (isAmong(approversOf(plan), user)) return;
  throw new SwarmkeepError("this client is not an approver of the key", {
    kind: "refused",
    code: "custody-approver",
    advice: "Run the command on the client of an approver that `swarmkeep keys show` lists, or add --recovery FILE.",
  });
}

/**
 * Returns what remains of a change after a user or approver has asked to cancel it; undefined if it is cancelled.
 *
 * A user cannot cancel its own removal. An approver cannot either, unless the change removes another client too.
 * Otherwise one stolen client could prevent its own removal for ever. A removed account or device may be that same
 * client, so it counts as another one only once it has asked through another client.
 */
export function afterCancelling(change: KeptChange, caller: Caller, before: KeyPlan): KeptChange | undefined {
  const next = decodePlan(change.plan);
  const removed = approversOf(before).filter((one) => !isAmong(approversOf(next), one));
  // A removed client may have the grant of an account that stays.
  const ids = idsOf(caller).toSorted((a, b) => Number(isPin(b)) - Number(isPin(a)));
  const isLeaving = (id: Uint8Array): boolean => isAmong(membersOf(before), id) && !isAmong(membersOf(next), id);
  const user = ids.find((id) => isAmong(removed, id)) ?? ids.find(isLeaving) ?? caller.user;
  if (!isAmong(approversOf(before), user)) return isAmong(membersOf(next), user) ? undefined : change;
  if (!isAmong(removed, user)) return undefined;
  const objectors = (change.objectors ?? []).filter((one) => !equalBytes(one.user, user));
  const hasOtherPin = removed.some((one) => isPin(one) && !isAmong(idsOf(caller), one));
  if (hasOtherPin || objectors.some((one) => !isSameClient(one, caller))) return undefined;
  return removed.length === 1 ? change : { ...change, objectors: [...objectors, caller] };
}

/**
 * Whether an approver has voted for a change that removes it and has its quorum. It may not withdraw that vote, which
 * would cancel its own removal. A key's only approver may, since nobody else could cancel the change.
 */
export function isBound(change: RequestedChange, user: Uint8Array, before: KeyPlan): boolean {
  if (approvalsFor("change", before) === 0) return false;
  const isRemoved = isAmong(approversOf(before), user) && !isAmong(approversOf(decodePlan(change.plan)), user);
  return isRemoved && isAmong(change.users, user) && missingApprovals(change, before) === 0;
}

/** Returns the other customers that a quorum has approved for the key. */
export function approvedCustomers(known: readonly RequestedChange[], before: KeyPlan): readonly Uint8Array[] {
  return known
    .filter((change) => missingApprovals(change, before) === 0)
    .map((change) => decodePlan(change.plan).customer)
    .filter((customer) => !equalBytes(customer, before.customer));
}

/** The earliest time at which a change can be carried out, in seconds since 1970; 0 if it can be now. */
export function acceptedFrom(change: RequestedChange | undefined, before: KeyPlan, nowSeconds: number): number {
  if (change === undefined || missingApprovals(change, before) > 0) return nowSeconds + before.policy.deletionDelay;
  return nowSeconds >= change.due ? 0 : change.due;
}

/**
 * Checks that a change may be carried out now.
 * @throws SwarmkeepError `custody-approval` unless this change is approved and its delay has passed
 */
export function expectApproved(
  known: readonly RequestedChange[],
  plan: KeyPlan,
  before: KeyPlan,
  nowSeconds: number,
): void {
  const change = requestedChange(known, plan);
  const from = acceptedFrom(change, before, nowSeconds);
  if (from !== 0) throw awaitingApproval(from, missingApprovals(change ?? { users: [] }, before));
}

/**
 * Returns the error for a change that lacks approvals, or whose delay has not passed.
 * @param from when custodians accept the change, in seconds since 1970
 * @param missing the number of approvals still needed
 */
export function awaitingApproval(from: number, missing: number): SwarmkeepError {
  const state =
    missing === 0
      ? `is approved, and custodians accept it from ${when(from)} on`
      : `awaits ${missing} more ${missing === 1 ? "approval" : "approvals"}, and then a delay until ${when(from)} at least`;
  return new SwarmkeepError(`the change ${state}`, {
    kind: "refused",
    code: "custody-approval",
    advice:
      "While approvals are missing, approvers run `swarmkeep keys approve NAME`, on their own client or with --recovery FILE. Run this command again after the delay; `swarmkeep keys rotate NAME --cancel` cancels the change.",
    details: { from, missing },
  });
}
