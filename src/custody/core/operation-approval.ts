/**
 * Approval of individual operations, for keys whose policy requires it (docs/protocol/custody.md, section 10). A
 * user requests approval simply by attempting the operation. Other users then approve that exact content for that user.
 * Each custodian counts approvals independently, and lets each of its shares use them once. A seat here is the number
 * of one share; a custodian may hold several.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, extendedTuple, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type Caller, encodeCaller, expectFirstVote, isSameClient, readCaller } from "./caller.js";
import { MAXIMUM_USERS } from "./policy.js";

/** Requests and approvals expire after a day. */
export const APPROVAL_SECONDS = 86_400;
/** Maximum requests for operations that one user has opened. A further request evicts the oldest. */
const REQUESTS_OF_EACH = 16;

/** Identifies the operation to approve. */
export interface ApprovalSubject {
  /** Digest of the key's record, so that a resharing invalidates pending requests for operations. */
  readonly record: Uint8Array;
  readonly action: "sign" | "decrypt" | "derive" | "delete";
  /** Pin of the client that asks. */
  readonly user: Uint8Array;
  /**
   * SHA-256 of the operation's input, as in the custodian's audit log. For a deletion, the digest of the key's record.
   */
  readonly digest: Uint8Array;
}

export interface OperationRequest extends ApprovalSubject {
  /** Seconds since 1970. */
  readonly asked: number;
  readonly approvals: readonly {
    readonly user: Uint8Array;
    /** The other ids of the approver's client, which only custodians know. */
    readonly aliases?: readonly Uint8Array[];
    readonly time: number;
  }[];
  /** Seats of the shares that have already used these approvals. */
  readonly spent: readonly number[];
}

/** A request as a custodian stores it. */
export interface KeptRequest extends OperationRequest {
  /** The user whose approval created the request. It counts against that user's limit until `user` asks itself. */
  readonly opener?: Uint8Array;
}

const ACTIONS: readonly string[] = ["sign", "decrypt", "derive", "delete"] satisfies ApprovalSubject["action"][];
const SUBJECT = {
  record: bytes(32),
  action: text("an action", (word) => ACTIONS.includes(word)) as Reader<ApprovalSubject["action"]>,
  user: bytes(32),
  digest: bytes(32),
};
const readVote = tuple({ caller: readCaller, time: uint() });
const readApproval: Reader<OperationRequest["approvals"][number]> = (value, field) => {
  const { caller, time } = readVote(value, field);
  return { ...caller, time };
};
const readRequests = list(
  extendedTuple<OperationRequest, { opener: Uint8Array }>(
    {
      ...SUBJECT,
      asked: uint(),
      approvals: list(readApproval, 0, MAXIMUM_USERS),
      spent: list(uint(MAXIMUM_COMMITTEE), 0, MAXIMUM_COMMITTEE),
    },
    { opener: bytes(32) },
  ),
  0,
  (MAXIMUM_USERS + 1) * REQUESTS_OF_EACH,
);
const LIMITS: CborLimits = { maximumLength: 1 << 21, maximumDepth: 4 };
/** Size in bytes of the longest list of requests. */
export const REQUESTS_ANSWER_BYTES = LIMITS.maximumLength;

/** Removes the aliases and openers, which responses do not have. */
export function withoutAliases(requests: readonly KeptRequest[]): readonly OperationRequest[] {
  return requests.map((request) => {
    const { opener: _, ...one } = request;
    return { ...one, approvals: one.approvals.map(({ user, time }) => ({ user, time })) };
  });
}

/** Encodes requests, both for responses and for the custodian's storage. */
export function encodeOperationRequests(requests: readonly KeptRequest[]): Uint8Array {
  const rows = requests.map(({ asked, approvals, spent, opener, ...subject }): CborValue => [
    ...subjectValue(subject),
    asked,
    approvals.map((one) => [encodeCaller(one), one.time]),
    [...spent],
    ...(opener === undefined ? [] : [opener]),
  ]);
  return encodeCbor(rows);
}

/**
 * Decodes a list of operations that await approval.
 * @throws Refusal `malformed`, as all decoders here
 */
export function decodeOperationRequests(encoded: Uint8Array): readonly KeptRequest[] {
  return readRequests(decodeCbor(encoded, "requests", LIMITS), "requests");
}

/** Approves an operation; without a subject, only asks for the list of requests. */
export interface ApproveRequest {
  readonly keyId: Uint8Array;
  /** Digest of the key's record. */
  readonly record: Uint8Array;
  readonly subject: ApprovalSubject | null;
}

const readApprove = tuple<ApproveRequest>({
  keyId: bytes(16),
  record: bytes(32),
  subject: nullable(tuple<ApprovalSubject>(SUBJECT)),
});

export function encodeApproveRequest({ keyId, record, subject }: ApproveRequest): Uint8Array {
  return encodeCbor([keyId, record, subject === null ? null : subjectValue(subject)]);
}

export function decodeApproveRequest(encoded: Uint8Array): ApproveRequest {
  return readApprove(decodeCbor(encoded, "approve", { maximumLength: 256, maximumDepth: 2 }), "approve");
}

function subjectValue({ record, action, user, digest }: ApprovalSubject): CborValue[] {
  return [record, action, user, digest];
}

export function isSameSubject(one: ApprovalSubject, other: ApprovalSubject): boolean {
  const isSame = (name: "record" | "user" | "digest"): boolean => equalBytes(one[name], other[name]);
  return one.action === other.action && isSame("record") && isSame("user") && isSame("digest");
}

/**
 * Returns the unexpired requests, adding one for `subject` if there is none. Only a request that the same user has opened
 * is evicted for it. A customer has only one request for deletion, which counts against no limit.
 * @param opener the approver, unless the subject's user asks itself
 */
export function withRequest(
  known: readonly KeptRequest[],
  subject: ApprovalSubject,
  nowSeconds: number,
  opener?: Uint8Array,
): readonly KeptRequest[] {
  const open = openRequests(known, subject.record, nowSeconds);
  const same = open.find((one) => isSameSubject(one, subject));
  if (same !== undefined && (opener !== undefined || same.opener === undefined)) return open;
  const { record, action, user, digest } = subject;
  const own = open.filter((one) => one.action !== "delete" && equalBytes(one.opener ?? one.user, opener ?? user));
  const [oldest] = action === "delete" || own.length < REQUESTS_OF_EACH ? [] : own;
  const { asked = nowSeconds, approvals = [], spent = [] } = same ?? {};
  const request = { record, action, user, digest, asked, approvals, spent, ...(opener && { opener }) };
  return [...open.filter((one) => one !== oldest && one !== same), request];
}

/**
 * Returns the unexpired requests for a key version. Deletion requests match any version, so custodians and approvers
 * need not agree on which is newest.
 * @param record digest of the record in use
 */
export function openRequests(
  known: readonly KeptRequest[],
  record: Uint8Array,
  nowSeconds: number,
): readonly KeptRequest[] {
  return known
    .map((one) => (one.action === "delete" ? { ...one, record, digest: record } : one))
    .map((one) => ({ ...one, approvals: one.approvals.filter(({ time }) => nowSeconds - time < APPROVAL_SECONDS) }))
    .filter((one) => equalBytes(one.record, record))
    .filter(({ asked, approvals }) => nowSeconds - asked < APPROVAL_SECONDS || approvals.length > 0);
}

/**
 * Adds an approval. Creates the request if it is unknown, since the user may have sent it only to other custodians.
 * @throws SwarmkeepError `approval-own`, `custody-second-vote`
 */
export function withApproval(
  known: readonly KeptRequest[],
  subject: ApprovalSubject,
  approver: Caller,
  nowSeconds: number,
): readonly KeptRequest[] {
  if (equalBytes(subject.user, approver.user)) {
    throw new SwarmkeepError("a user cannot approve its own request", {
      kind: "refused",
      code: "approval-own",
      advice: "Have another user of the key run `swarmkeep keys approve NAME` on its own machine.",
    });
  }
  return withRequest(known, subject, nowSeconds, approver.user).map((one) => {
    if (!isSameSubject(one, subject)) return one;
    // If the operation has already run, its approvals are used up, so start counting afresh.
    const others = one.spent.length > 0 ? [] : one.approvals.filter(({ user }) => !equalBytes(user, approver.user));
    expectFirstVote([{ user: subject.user }, ...others], approver);
    return { ...one, approvals: [...others, { ...approver, time: nowSeconds }], spent: [] };
  });
}

/**
 * Counts a request's approvals, ignoring those of users that have since been removed from the key, and those that the
 * requester's own client gave as another user.
 */
export function approvalsOf(
  request: OperationRequest | undefined,
  users: readonly Uint8Array[],
  requester: Caller,
): number {
  const approvals = (request?.approvals ?? []).filter((one) => !isSameClient(one, requester));
  return approvals.filter(({ user }) => users.some((one) => equalBytes(one, user))).length;
}

/**
 * Returns the error for an operation or deletion that lacks approvals.
 * @param missing the number of approvals still needed
 */
export function awaitingApprovals(action: string, missing: number): SwarmkeepError {
  const [what, of] = action === "delete" ? ["the deletion", "approvers"] : ["the operation", "users"];
  return new SwarmkeepError(`${what} awaits ${missing} ${missing === 1 ? "approval" : "approvals"} of other ${of}`, {
    kind: "refused",
    code: "custody-unapproved",
    advice:
      "Have them run `swarmkeep keys approve` with the key's name (a deletion also with --recovery FILE), then repeat the same request within a day.",
    details: { missing },
  });
}
