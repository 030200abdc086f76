/** Operations that users of a key ask others to approve (docs/protocol/custody.md, section 10). */
import { createHash } from "node:crypto";

import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { decodeFileKeyStanza } from "../core/age-format.js";
import { isAmong } from "../core/approval.js";
import { peerPoint } from "../core/decryption.js";
import { type ApprovalSubject, type OperationRequest, isSameSubject } from "../core/operation-approval.js";
import { isEcdsa, shareCount, signersOf } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { sshString } from "../core/ssh-format.js";
import { describeUser } from "../core/users.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { KeyAccess } from "./custody-keys.js";

/** Namespaces of signatures by `ssh-keygen -Y sign` and git. */
const NAMESPACES = ["file", "git", "email"];
/** Size limit of an age header, which can name thousands of recipients. */
const HEADER_BYTES = 1 << 20;

/**
 * Lists the operations that await approval at any of the key's custodians.
 * @param isKept whether custodians with a threshold of shares have no deletion scheduled. A request for deletion goes to
 *   all custodians, so it is then listed only if a threshold reports it.
 * @throws SwarmkeepError `custody-silent`
 */
export async function requestedOperations(
  access: KeyAccess,
  record: KeyRecord,
  isKept = false,
): Promise<readonly OperationRequest[]> {
  const { plan } = record;
  const lists = await inform(access, record, null);
  const isCredible = (request: OperationRequest): boolean => {
    if (request.action !== "delete") return true;
    const custodians = plan.custodians.filter((_, i) => lists[i]?.some((one) => isSameSubject(one, request)));
    return (
      equalBytes(request.digest, recordDigest(record)) && (!isKept || shareCount({ custodians }) >= plan.threshold)
    );
  };
  // Merge the lists, because each custodian knows only the requests that it received. For an operation, show the
  // fewest approvals: custodians that took no part in its last run still count those that the run has used.
  const merged: OperationRequest[] = [];
  for (const reported of lists.flat()) {
    const one = reported.spent.length > 0 ? { ...reported, approvals: [] } : reported;
    const known = merged.findIndex((other) => isSameSubject(other, one));
    const before = merged[known];
    if (before === undefined) merged.push(one);
    else {
      const surplus = one.approvals.length - before.approvals.length;
      if (one.action === "delete" ? surplus > 0 : surplus < 0) merged[known] = one;
    }
  }
  return merged.filter(isCredible);
}

/**
 * Approves one operation at all custodians.
 * @throws SwarmkeepError `approval-own`, `custody-silent` if fewer custodians than the operation needs have accepted it
 */
export async function approveOperation(access: KeyAccess, record: KeyRecord, subject: ApprovalSubject): Promise<void> {
  const { action, user, digest } = subject;
  await inform(access, record, { record: subject.record, action, user, digest });
}

/** Sends the approval, if any, to all custodians, and returns the open requests of each, in the plan's order. */
async function inform(
  { custodians }: KeyAccess,
  record: KeyRecord,
  subject: ApprovalSubject | null,
): Promise<(readonly OperationRequest[])[]> {
  const { plan } = record;
  const digest = recordDigest(record);
  const answers = await Promise.allSettled(
    plan.custodians.map((one) => custodians.approve(one, plan.keyId, digest, subject)),
  );
  const shares = plan.custodians.reduce(
    (sum, one, i) => sum + (answers[i]?.status === "fulfilled" ? one.shares : 0),
    0,
  );
  // A deletion needs only the threshold, not the larger number of shares that an ECDSA signature needs.
  const needed = subject === null || subject.action === "delete" ? plan.threshold : signersOf(plan);
  if (shares < needed) {
    const reason = answers.find((one) => one.status === "rejected")?.reason as Error;
    if (reason instanceof SwarmkeepError && reason.kind === "refused") throw reason;
    const missing = plan.custodians.filter((_, i) => answers[i]?.status === "rejected").map(({ endpoint }) => endpoint);
    const answered = `custodians with ${shares} of the ${needed} shares that the key needs responded`;
    throw new SwarmkeepError(`${answered}; missing: ${missing.join(", ")} (${reason.message})`, {
      kind: "network",
      code: "custody-silent",
      advice: "Run the command again when more of them can be reached.",
      details: { custodians: missing },
      cause: reason,
    });
  }
  return answers.map((answer) => (answer.status === "fulfilled" ? answer.value : []));
}

/** Returns the digests by which custodians would identify a request to sign or decrypt this file. */
export function digestsOf({ plan }: KeyRecord, content: Uint8Array): readonly Uint8Array[] {
  if (plan.kind === "x25519") return senderKeys(content).map((key) => sha256(peerPoint(key)));
  if (plan.kind !== "ed25519" && !isEcdsa(plan.kind)) return [sha256(content)];
  const hash = createHash("sha512").update(content).digest();
  const signed = NAMESPACES.map((name) =>
    concatBytes(new TextEncoder().encode("SSHSIG"), ...[name, "", "sha512", hash].map(sshString)),
  );
  return [content, ...signed].map(sha256);
}

/** Extracts the sender's ephemeral keys from the header of an age file, binary or armored. */
function senderKeys(file: Uint8Array): Uint8Array[] {
  const text = Buffer.from(file.subarray(0, HEADER_BYTES)).toString("latin1");
  const [, armored] = /^-----BEGIN AGE ENCRYPTED FILE-----\r?\n([A-Za-z0-9+/=\r\n]*)/.exec(text) ?? [];
  const header = armored === undefined ? text : Buffer.from(armored, "base64").toString("latin1");
  return [...header.matchAll(/^-> (X25519 \S+|ssh-ed25519 \S+ \S+)\n(\S+)$/gm)].flatMap(([, words = "", body = ""]) => {
    const stanza = decodeFileKeyStanza({ words: words.split(" "), body: Uint8Array.from(Buffer.from(body, "base64")) });
    return stanza === undefined ? [] : [stanza.ephemeralKey];
  });
}

/** What an approver has specified besides a file. */
interface Selection {
  /**
   * Digests that the approver has copied from the list of pending requests (`--sha256`). A request to delete matches
   * only these, never a file's digest, so that approving a file cannot approve a deletion.
   */
  readonly given?: readonly Uint8Array[];
  readonly user?: Uint8Array | undefined;
  readonly action?: string | undefined;
}

/**
 * Returns the requests that match a file's digests or the selection, all by one user and for one action. The approver's
 * own requests are included only if nobody else's match.
 * @throws SwarmkeepError `approval-unknown`, `approval-ambiguous`
 */
export function requestsFor(
  requests: readonly OperationRequest[],
  digests: readonly Uint8Array[],
  approver: Uint8Array,
  { given = [], user, action }: Selection = {},
): readonly OperationRequest[] {
  const found = requests
    .filter((one) => isAmong(given, one.digest) || (one.action !== "delete" && isAmong(digests, one.digest)))
    .filter((one) => equalBytes(one.user, user ?? one.user) && one.action === (action ?? one.action));
  const others = found.filter((one) => !equalBytes(one.user, approver));
  expectUnambiguous(others);
  if (found.length > 0) return others.length > 0 ? others : found;
  throw new SwarmkeepError("no user has requested an operation with this content", {
    kind: "usage",
    code: "approval-unknown",
    advice: "Run `swarmkeep keys approve NAME` without a file to list the pending requests.",
  });
}

/**
 * Checks that the matches of a digest have one user and one action. A thief can request the same content as another
 * user, or content that has the digest of a change.
 * @param hasChange whether a requested change matches too
 * @throws SwarmkeepError `approval-ambiguous`
 */
export function expectUnambiguous(requests: readonly OperationRequest[], hasChange = false): void {
  const operations = new Set(requests.map(({ action, user }) => `${action} by ${describeUser(user)}`));
  const matches = [...(hasChange ? ["change"] : []), ...operations];
  if (matches.length <= 1) return;
  throw new SwarmkeepError(`several requests match: ${matches.join(", ")}`, {
    kind: "usage",
    code: "approval-ambiguous",
    advice: "Select one with --user or --action. An unexpected request may come from a stolen client.",
    details: { matches },
  });
}

function sha256(content: Uint8Array): Uint8Array {
  return Uint8Array.from(createHash("sha256").update(content).digest());
}
