/**
 * Requests, approves and cancels changes and deletions of keys at their custodians (docs/protocol/custody.md, section
 * 1).
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { changeDigest, isAmong, missingApprovals, requestedChange } from "../core/approval.js";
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
  /** The plan of the next key version, with the change applied. */
  readonly plan: KeyPlan;
  readonly digest: Uint8Array;
  readonly approvers: readonly Uint8Array[];
  /** Number of approvals still needed. */
  readonly missing: number;
  /** When the cancellation delay ends, in seconds since 1970. Meaningful only once `missing` is 0. */
  readonly due: number;
}

/**
 * Lists the pending changes, each with the votes that custodians with a threshold of shares report. Fewer custodians
 * could have invented a change or a vote, and a real request goes to at least that many.
 */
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
  const lists = reported.map((one) => (one.status === "fulfilled" ? one.value : []));
  const isConfirmed = (digest: Uint8Array, user: Uint8Array): boolean => {
    const hasVote = (one: PendingChange): boolean => equalBytes(one.digest, digest) && isAmong(one.approvers, user);
    return shareCount({ custodians: before.custodians.filter((_, i) => lists[i]?.some(hasVote)) }) >= before.threshold;
  };
  const all = lists
    .flat()
    .filter(({ plan }) => equalBytes(plan.keyId, before.keyId))
    .map((one): PendingChange => {
      const users = one.approvers.filter((user) => isConfirmed(one.digest, user));
      return { ...one, approvers: users, missing: missingApprovals({ users }, before) };
    })
    .filter(({ approvers }) => approvers.length > 0)
    .toSorted((a, b) => a.missing - b.missing || a.due - b.due);
  return all.filter((one, i) => all.findIndex(({ digest }) => equalBytes(digest, one.digest)) === i);
}

/**
 * Returns the most approvals that a change lacks at any reachable custodian that stays. It needs all of them, and a
 * stolen client may have voted at only some.
 */
export async function mostMissing({ custodians }: Asking, plan: KeyPlan, before: KeyPlan): Promise<number> {
  const staying = plan.custodians.filter(({ pin }) => positionOf(before, pin) !== undefined);
  const reported = await Promise.allSettled(
    staying.map(async (target) => {
      const { changes } = await custodians.status(target, plan.keyId);
      return missingApprovals(requestedChange(changes, plan) ?? { users: [] }, before);
    }),
  );
  return Math.max(0, ...reported.flatMap((one) => (one.status === "fulfilled" ? [one.value] : [])));
}

/**
 * Requests or approves a change. Custodians that the change removes need not answer, since they may be gone for good.
 * @returns the earliest time at which all custodians accept the change, in seconds since 1970; 0 if they do now
 * @throws SwarmkeepError `custody-approver`, `custody-silent`
 */
export async function requestChange({ custodians }: Asking, plan: KeyPlan, before: KeyRecord): Promise<number> {
  // On a change of customer, notify departing custodians too: they accept the new record only if they saw the
  // approvals.
  const isHandover = !equalBytes(plan.customer, before.plan.customer);
  const leaving = before.plan.custodians.filter(({ pin }) => isHandover && positionOf(plan, pin) === undefined);
  await Promise.allSettled(leaving.map((target) => custodians.change(target, plan.keyId, plan)));
  const staying = plan.custodians.filter(({ pin }) => positionOf(before.plan, pin) !== undefined);
  return (await requestFromAll(staying, (target) => custodians.change(target, plan.keyId, plan))).time;
}

/**
 * Cancels all requested changes, which any user or approver of the key may do. Custodians with a threshold of shares
 * have to confirm, since fewer could all be dishonest.
 * @returns the endpoints of custodians that did not confirm
 * @throws SwarmkeepError `custody-own-removal`; `custody-silent` naming the custodians that did not respond
 */
export async function cancelChange({ custodians }: Asking, { plan }: KeyRecord): Promise<readonly string[]> {
  const { missing } = await requestFromAll(
    plan.custodians,
    (target) => custodians.change(target, plan.keyId, undefined),
    (confirmed) => shareCount({ custodians: confirmed }) >= plan.threshold,
  );
  return missing;
}

/**
 * Schedules a key's deletion after the policy's delay, or cancels it. Not every custodian has to confirm: a deletion
 * succeeds once the unconfirmed shares are too few to use the key, and a cancellation once enough shares survive.
 * @param onMissing called on success with the endpoints of custodians that did not confirm
 * @returns when the last custodian deletes its shares, in seconds since 1970; 0 once cancelled
 * @throws SwarmkeepError `custody-unapproved` until approvers have approved; `custody-silent` naming the custodians
 *   that did not respond
 */
export async function deleteKey(
  { custodians }: Asking,
  { plan }: KeyRecord,
  cancel: boolean,
  onMissing?: (endpoints: readonly string[]) => void,
): Promise<number> {
  const request = (target: Target): Promise<number> => custodians.delete(target, plan.keyId, cancel);
  const needed = cancel ? signersOf(plan) : sharesThatEnd(plan);
  const isEnough = (custodians: readonly Custodian[]): boolean => shareCount({ custodians }) >= needed;
  const { time, missing } = await requestFromAll(plan.custodians, request, isEnough);
  if (missing.length > 0) onMissing?.(missing);
  return time;
}

/**
 * Number of shares whose deletion must be confirmed for a key to count as destroyed. It leaves fewer shares than the
 * threshold. It is also at least the threshold, so that a tolerated minority of dishonest custodians cannot fake a
 * deletion.
 */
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

/** Error codes that reject the request itself, and do not indicate a faulty custodian. */
const ANSWERS = new Set([
  "custody-unapproved",
  "custody-approver",
  "custody-customer",
  "custody-own-removal",
  "custody-second-vote",
]);

/**
 * Sends a request to all custodians. Returns the latest timestamp in their replies, and the endpoints that sent none.
 * @throws SwarmkeepError `custody-silent` naming the custodians that did not respond, unless enough others did
 */
async function requestFromAll(
  all: readonly Custodian[],
  request: (target: Target) => Promise<number>,
  isEnough = ({ length }: readonly Custodian[]): boolean => length === all.length,
): Promise<{ readonly time: number; readonly missing: readonly string[] }> {
  const answers = await Promise.allSettled(all.map(request));
  const times = answers.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const reasons = answers.flatMap((one) => (one.status === "rejected" ? [one.reason as Error] : []));
  const refusal = reasons.find((one) => one instanceof SwarmkeepError && ANSWERS.has(one.code));
  if (refusal !== undefined) throw refusal;
  const missing = all.filter((_, i) => answers[i]?.status === "rejected").map(({ endpoint }) => endpoint);
  if (isEnough(all.filter((_, i) => answers[i]?.status === "fulfilled"))) return { time: Math.max(...times), missing };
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
