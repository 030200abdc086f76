/**
 * The policy of a custody key: who may use it, for what, how often and until when. It is part of the key's record, and
 * each custodian checks it by itself before it commits to a signature.
 */
import type { CborValue } from "../../base/encoding/cbor.js";
import { type Reader, bytes, extendedTuple, list, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type PermittedHours, describeHours, hoursValue, isPermittedHour, readHours } from "./hours.js";
import { sshMessageKind } from "./ssh-format.js";

/** Permitted uses of a key. `any` includes the others. */
export const OPERATION = { any: 1, sshLogin: 2, sshSignature: 3, sshCertificate: 4 } as const;
export type Operation = (typeof OPERATION)[keyof typeof OPERATION];

const SSH_OPERATION = {
  login: OPERATION.sshLogin,
  signature: OPERATION.sshSignature,
  certificate: OPERATION.sshCertificate,
} as const;

export interface KeyPolicy {
  /** Clients, devices and accounts that may use the key (`users.ts`). */
  readonly users: readonly Uint8Array[];
  readonly operations: readonly Operation[];
  /** Maximum number of operations per share and UTC day; 0 for no limit. */
  readonly dailyLimit: number;
  /** Seconds since 1970 after which the key signs nothing; 0 for never. */
  readonly expires: number;
  /** Seconds between the approval of a deletion or a change and its effect. */
  readonly deletionDelay: number;
  /** When the key may be used; at any time if there are none. */
  readonly hours?: readonly PermittedHours[];
  /** Number of other users that must approve each operation (`operation-approval.ts`). */
  readonly approvals?: number;
  /** Number of approvals that a deletion needs besides the customer's; at least one. */
  readonly deletionApprovals?: number;
  /** Number of approvals that a change needs besides the requester's; at least one. */
  readonly changeApprovals?: number;
  /**
   * Parties that approve deletions and changes together with the customer (`approval.ts`). This gives no right to use
   * the key.
   */
  readonly approvers?: readonly Uint8Array[];
}

export const MAXIMUM_USERS = 32;
const LATEST = 253_402_300_799;
/** A request to delete a key can be cancelled for an hour at least, and a year at most. */
export const DELETION_DELAY = { minimum: 3_600, maximum: 366 * 86_400, standard: 7 * 86_400 } as const;

/**
 * Optional last field of an encoded policy. Policies without these rules omit it, so that their digests match older
 * software's.
 */
type Rules = Required<Pick<KeyPolicy, "hours" | "approvals" | "deletionApprovals">> &
  Pick<KeyPolicy, "changeApprovals" | "approvers">;
const RULES = { hours: readHours, approvals: uint(MAXIMUM_USERS), deletionApprovals: uint(MAXIMUM_USERS) };
const readShortRules = extendedTuple<Omit<Rules, "changeApprovals" | "approvers">, { changeApprovals: number }>(RULES, {
  changeApprovals: uint(MAXIMUM_USERS),
});
const readAllRules = tuple<Required<Rules>>({
  ...RULES,
  changeApprovals: uint(MAXIMUM_USERS),
  approvers: list(bytes(32), 1, MAXIMUM_USERS),
});
const readRules: Reader<Rules> = (value, field) => {
  const isLong = Array.isArray(value) && value.length > 4;
  const { changeApprovals, ...rules }: Rules = (isLong ? readAllRules : readShortRules)(value, field);
  if (changeApprovals === 0 && !isLong) throw malformed(`${field}.changeApprovals`, "is omitted if it is 0");
  return changeApprovals ? { ...rules, changeApprovals } : rules;
};
const readParts = extendedTuple<Omit<KeyPolicy, keyof Rules>, { rules: Rules }>(
  {
    users: list(bytes(32), 1, MAXIMUM_USERS),
    operations: list(oneOf(...Object.values(OPERATION)), 1, 4),
    dailyLimit: uint(1_000_000_000),
    expires: uint(LATEST),
    deletionDelay: uint(DELETION_DELAY.maximum),
  },
  { rules: readRules },
);

export const readPolicy: Reader<KeyPolicy> = (value, field) => {
  const { rules, ...policy } = readParts(value, field);
  if (rules === undefined) return policy;
  if (hasRules(rules)) return { ...policy, ...rules };
  throw malformed(`${field}.rules`, "is omitted if there are none");
};

function hasRules(rules: Partial<Rules>): boolean {
  const { hours = [], approvals = 0, deletionApprovals = 0, changeApprovals = 0, approvers = [] } = rules;
  return hours.length + approvals + deletionApprovals + changeApprovals + approvers.length > 0;
}

export function policyValue(policy: KeyPolicy): CborValue {
  const { users, operations, dailyLimit, expires, deletionDelay, hours = [], changeApprovals = 0 } = policy;
  const parts = [[...users], [...operations], dailyLimit, expires, deletionDelay];
  if (!hasRules(policy)) return parts;
  const { approvals = 0, deletionApprovals = 0, approvers = [] } = policy;
  const last = approvers.length > 0 ? [changeApprovals, [...approvers]] : changeApprovals > 0 ? [changeApprovals] : [];
  return [...parts, [hoursValue(hours), approvals, deletionApprovals, ...last]];
}

/** Counts the users that could approve another user's request. */
function otherUsers(users: readonly Uint8Array[]): number {
  return new Set(users.map((pin) => pin.join())).size - 1;
}

/** Returns why a policy's approval rules cannot be met, or undefined if they can. @param kind the key's kind */
export function approvalProblem(policy: KeyPolicy, kind: string): string | undefined {
  const { users, operations, approvals = 0, deletionApprovals = 0, changeApprovals = 0 } = policy;
  const { approvers } = policy;
  const others = otherUsers(users);
  const most = approvers === undefined ? Math.max(approvals, deletionApprovals, changeApprovals) : approvals;
  if (most > others) return `it requires ${most} approvals, and names ${others} other users`;
  const named = new Set([...users, ...(approvers ?? [])].map((one) => one.join())).size;
  if (Math.max(named, users.length, approvers?.length ?? 0) > MAXIMUM_USERS) {
    return `it names more than ${MAXIMUM_USERS} users and approvers`;
  }
  if (approvals === 0) return undefined;
  // Blinded PRF inputs and SSH logins differ on every attempt, so neither can be approved in advance.
  if (kind === "prf") return "custodians do not see what a prf key derives, so that nobody can approve it";
  const isLogin = operations.every((operation) => operation === OPERATION.sshLogin);
  return isLogin ? "an SSH login does not wait for approvals" : undefined;
}

export interface RequestedOperation {
  readonly user: Uint8Array;
  readonly message: Uint8Array;
  readonly nowSeconds: number;
}

/**
 * Checks that the policy names `user` as a user of the key.
 * @throws SwarmkeepError `custody-user`
 */
export function expectUser({ users }: KeyPolicy, user: Uint8Array): void {
  if (users.some((one) => equalBytes(one, user))) return;
  throw new SwarmkeepError("this client may not use the key", {
    kind: "refused",
    code: "custody-user",
    advice: "Use a client that the key's policy names: `swarmkeep keys identify` prints this client's user identity.",
  });
}

/** @throws SwarmkeepError `custody-expired` once the key's lifetime is over */
export function expectUnexpired({ expires }: KeyPolicy, nowSeconds: number): void {
  if (expires === 0 || nowSeconds <= expires) return;
  throw new SwarmkeepError(`the key expired at ${when(expires)}`, {
    kind: "refused",
    code: "custody-expired",
    advice: "Create another key.",
    details: { expires },
  });
}

/**
 * Checks that the policy permits this user to use the key on this message at this time.
 * @throws SwarmkeepError `custody-user`, `custody-operation`, `custody-expired`, `custody-hours`
 */
export function expectAllowed(policy: KeyPolicy, { user, message, nowSeconds }: RequestedOperation): void {
  expectUser(policy, user);
  expectUnexpired(policy, nowSeconds);
  const { hours = [] } = policy;
  if (!isPermittedHour(hours, nowSeconds)) {
    const permitted = hours.map(describeHours).join(" and ");
    throw new SwarmkeepError(`the key may be used ${permitted} (UTC), and it is ${when(nowSeconds)}`, {
      kind: "refused",
      code: "custody-hours",
      advice: "Wait for the permitted hours.",
      details: { permitted },
    });
  }
  const kind = sshMessageKind(message);
  const allowed: Operation[] = [OPERATION.any];
  if (kind !== undefined) allowed.push(SSH_OPERATION[kind]);
  if (policy.operations.some((operation) => allowed.includes(operation))) return;
  const asked = kind === undefined ? "other messages than those of SSH" : `an SSH ${kind}`;
  throw new SwarmkeepError(`the key may not sign ${asked}`, {
    kind: "refused",
    code: "custody-operation",
    advice: "Use a key whose policy allows the operation.",
  });
}

/**
 * Checks that a share has not reached the policy's daily limit.
 * @param used signatures of the day in which the share took part.
 * @throws SwarmkeepError `custody-quota`
 */
export function expectWithinQuota({ dailyLimit }: KeyPolicy, used: number): void {
  if (dailyLimit === 0 || used < dailyLimit) return;
  throw new SwarmkeepError(`the daily limit of ${dailyLimit} operations is reached`, {
    kind: "refused",
    code: "custody-quota",
    advice: "Wait for the next day (UTC).",
    details: { dailyLimit },
  });
}
