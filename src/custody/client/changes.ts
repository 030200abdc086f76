/** Requests, approves and cancels changes and deletions of keys at their custodians (docs/protocol.md, section 21.1). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { changeDigest, missingApprovals } from "../core/approval.js";
import { remedyOf } from "../core/ceremony.js";
import type { Target } from "../core/mandate.js";
import { type Custodian, type KeyPlan, decodePlan, positionOf, shareCount, signersOf } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { CustodianClient } from "./custodian-client.js";

interface Asking {
  readonly custodians: CustodianClient;
}

/** A change that approvers have requested. */
export interface PendingChange {
  /** The next version with the change. */
  readonly plan: KeyPlan;
  readonly digest: Uint8Array;
  readonly approvers: readonly Uint8Array[];
  /** Approvals that it lacks. */
  readonly missing: number;
  /** End of its delay once none is missing, in seconds since 1970. */
  readonly due: number;
}

/** Reports of any custodian of a key, with the most approvals that one has. Custodians that do not answer are left out. */
export async function pendingChanges({ custodians }: Asking, record: KeyRecord): Promise<readonly PendingChange[]> {
  const { plan: before } = record;
  const next = { version: before.version + 1, previous: recordDigest(record) };
  const reported = await Promise.allSettled(
    before.custodians.map(async (target) =>
      (await custodians.status(target, before.keyId)).changes.map(({ plan: encoded, users, due }): PendingChange => {
        const plan = { ...decodePlan(encoded), ...next };
        return {
          plan,
          digest: changeDigest(plan),
          approvers: users,
          missing: missingApprovals({ users }, before),
          due,
        };
      }),
    ),
  );
  const all = reported
    .flatMap((one) => (one.status === "fulfilled" ? one.value : []))
    .filter(({ plan }) => equalBytes(plan.keyId, before.keyId))
    .toSorted((a, b) => a.missing - b.missing || a.due - b.due);
  return all.filter((one, i) => all.findIndex(({ digest }) => equalBytes(digest, one.digest)) === i);
}

/**
 * Requests or approves a change. Custodians that lose all their shares need not answer, since they may be lost.
 * @returns when all accept it at the earliest, in seconds since 1970; 0 if they do now
 * @throws SwarmkeepError `custody-approver`, `custody-silent`
 */
export async function requestChange({ custodians }: Asking, plan: KeyPlan, before: KeyRecord): Promise<number> {
  // They accept the record of another customer only if they have seen its approvals.
  const isHandover = !equalBytes(plan.customer, before.plan.customer);
  const leaving = before.plan.custodians.filter(({ pin }) => isHandover && positionOf(plan, pin) === undefined);
  await Promise.allSettled(leaving.map((target) => custodians.change(target, plan.keyId, plan)));
  const staying = plan.custodians.filter(({ pin }) => positionOf(before.plan, pin) !== undefined);
  return requestFromAll(staying, (target) => custodians.change(target, plan.keyId, plan));
}

/**
 * Cancels all requested changes; every user and approver of the key can. One custodian that stays is sufficient, since all of them have to
 * accept a change.
 * @throws SwarmkeepError `custody-own-removal`; `custody-silent` if no custodian responded
 */
export async function cancelChange({ custodians }: Asking, { plan }: KeyRecord): Promise<void> {
  await requestFromAll(
    plan.custodians,
    (target) => custodians.change(target, plan.keyId, undefined),
    ({ length }) => length > 0,
  );
}

/**
 * Requests the deletion of a key after the delay of its policy, or cancels the request. Custodians may be lost: it is sufficient that
 * the others can neither use the key any more, nor, after a cancellation, destroy it.
 * @param onMissing gets the endpoints of custodians that have not confirmed a sufficient request
 * @returns when the last custodian deletes it, in seconds since 1970; 0 once cancelled
 * @throws SwarmkeepError `custody-unapproved` until approvers have approved it; `custody-silent` naming the custodians that did not respond
 */
export async function deleteKey(
  { custodians }: Asking,
  { plan }: KeyRecord,
  cancel: boolean,
  onMissing?: (endpoints: readonly string[]) => void,
): Promise<number> {
  const confirmed = new Set<Target>();
  const request = async (target: Target): Promise<number> => {
    const time = await custodians.delete(target, plan.keyId, cancel);
    confirmed.add(target);
    return time;
  };
  const needed = cancel ? signersOf(plan) : sharesThatEnd(plan);
  const isEnough = (custodians: readonly Custodian[]): boolean => shareCount({ custodians }) >= needed;
  const time = await requestFromAll(plan.custodians, request, isEnough);
  const missing = plan.custodians.filter((one) => !confirmed.has(one)).map(({ endpoint }) => endpoint);
  if (missing.length > 0) onMissing?.(missing);
  return time;
}

/** Shares whose deletion ends a key: enough that the others reveal nothing, and more than liars have. */
export function sharesThatEnd(plan: KeyPlan): number {
  return Math.max(plan.threshold, shareCount(plan) - plan.threshold + 1);
}

export function notCustomer(what: string): SwarmkeepError {
  return new SwarmkeepError(`only the customer of a key can ${what}`, {
    kind: "refused",
    code: "not-customer",
    advice: "Run the command on the customer's client. Approvers approve its request with `swarmkeep keys approve`.",
  });
}

/** Refusals that are answers to a request, and not failures of a custodian. */
const ANSWERS = new Set(["custody-unapproved", "custody-approver", "custody-customer", "custody-own-removal"]);

/**
 * Returns the latest time that the custodians answer.
 * @throws SwarmkeepError `custody-silent` naming the custodians that did not respond, unless the others are enough
 */
async function requestFromAll(
  all: readonly Custodian[],
  request: (target: Target) => Promise<number>,
  isEnough = ({ length }: readonly Custodian[]): boolean => length === all.length,
): Promise<number> {
  const answers = await Promise.allSettled(all.map(request));
  const times = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const reasons = answers.flatMap((one) => (one.status === "rejected" ? [one.reason as Error] : []));
  const refusal = reasons.find((one) => one instanceof SwarmkeepError && ANSWERS.has(one.code));
  if (refusal !== undefined) throw refusal;
  if (isEnough(all.filter((_, i) => answers[i]?.status === "fulfilled"))) return Math.max(...times);
  const missing = all.filter((_, i) => answers[i]?.status === "rejected").map(({ endpoint }) => endpoint);
  const reason = reasons[0] as Error;
  throw new SwarmkeepError(
    `${missing.length} of ${all.length} custodians did not confirm the request: ${missing.join(", ")} (${reason.message})`,
    {
      kind: "network",
      code: "custody-silent",
      advice:
        remedyOf(reason) ?? "Run the command again when they can be reached; the others have accepted the request.",
      details: { custodians: missing },
      cause: reason,
    },
  );
}
