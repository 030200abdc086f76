/** Requests to a single member of the committee, with the verification of its answers. */
import type { MeshTrust } from "../../ca/core/bundle.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import {
  type CommitmentAnswer,
  PATH,
  type PartialAnswer,
  decodePartialAnswer,
  decodeShareAnswer,
  encodeFrostSignRequest,
} from "../../committee/core/api.js";
import { issuePath } from "../../ca/core/paths.js";
import type { SigningSession } from "../../base/crypto/frost.js";
import { AHEAD, decodeAheadAnswer } from "../../ca/core/ahead.js";
import type { Committed } from "../../committee/core/frost-combiner.js";
import { evidenceDigest, evidenceDomain, frostDigest, verifyEvidence } from "../../committee/core/evidence.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { AheadPlan } from "../certificates/ahead.js";
import type { Asking, Mesh } from "./mesh.js";

/** Creates the body of a request for the connection with this channel binding. */
export type BodyFor = (channelBinding: Uint8Array) => Promise<Uint8Array>;

/** The message to sign, and the digest that identifies it in evidence. */
export interface Signed {
  readonly message: Uint8Array;
  /** `coseStatementDigest` of the message for COSE, the message itself for EIP-712. */
  readonly digest: Uint8Array;
}

/** Error for a false answer of a member; `details` has its seat. */
export function lied(member: CommitteeMember, what: string): SwarmkeepError {
  return new SwarmkeepError(`seat ${member.seat} (${member.endpoint}) answered with ${what}`, {
    kind: "network",
    code: "bad-answer",
    advice: "Report it: a correct validator does not send this.",
    details: { seat: member.seat, endpoint: member.endpoint },
  });
}

function checkSeat(member: CommitteeMember, seat: number): void {
  if (seat !== member.seat) throw lied(member, `a partial signature of seat ${seat}`);
}

/**
 * Verifies the member's TLS-key signature over its part. This is skipped on a connection with a pre-shared key, where
 * the server presents no key and the connection itself authenticates the member.
 */
function checkEvidence(
  member: CommitteeMember,
  trust: MeshTrust,
  { digest }: Signed,
  answer: { readonly part: Uint8Array; readonly evidence: Uint8Array; readonly serverKey: Uint8Array | undefined },
  checks: SignatureChecks,
): void {
  if (answer.serverKey === undefined) return;
  const message = evidenceDigest(evidenceDomain(trust), digest, answer.part);
  if (!verifyEvidence(answer.serverKey, message, answer.evidence, checks.device)) {
    throw lied(member, "evidence that its TLS key did not sign");
  }
}

/** Requests a partial BLS signature, 96 bytes, which the caller verifies together with those of other members. */
export async function askPartial(
  mesh: Mesh,
  member: CommitteeMember,
  request: { path: string; body: BodyFor; signed: Signed; as?: Asking | undefined; signal: AbortSignal },
  checks: SignatureChecks,
): Promise<Uint8Array> {
  const { path, body, signed, as, signal } = request;
  const reply = await mesh.request(member, { method: "POST", path, body, signal }, as);
  const answer = decodePartialAnswer(reply.body);
  checkSeat(member, answer.seat);
  const { partial: part, evidence } = answer;
  checkEvidence(member, mesh.trust, signed, { part, evidence, serverKey: reply.serverKey }, checks);
  return part;
}

/**
 * Answer to an issuance request: a partial signature if BLS signs the compact form, and commitments for the other
 * messages.
 */
export interface IssuePart {
  readonly partial: Uint8Array | undefined;
  readonly committed: Committed;
  /** The signature share for each message, if the commitments sent in advance were still valid. */
  readonly shares: readonly (Uint8Array | undefined)[];
}

/**
 * First round of an issuance that uses FROST: requests commitments to the member's nonces, which are verified in the
 * second round, and its partial signature if BLS signs the compact form. With earlier commitments, the member's
 * signature shares as well.
 */
export async function askIssue(
  mesh: Mesh,
  member: CommitteeMember,
  request: {
    readonly body: BodyFor;
    /** The message that BLS signs. */
    readonly compact: Signed | undefined;
    readonly x509: Signed | undefined;
    /** The messages that FROST signs: the compact form if BLS does not, then the X.509 form. */
    readonly signed: readonly Signed[];
    readonly plan: AheadPlan | undefined;
    readonly as?: Asking | undefined;
    readonly signal: AbortSignal;
  },
  checks: SignatureChecks,
): Promise<IssuePart> {
  const { body, compact, x509, signed, plan, as, signal } = request;
  const path = issuePath(`${AHEAD}=${plan?.parameterFor(member.seat) ?? ""}`, x509 !== undefined);
  const reply = await mesh.request(member, { method: "POST", path, body, signal }, as);
  const { answer, shares: given, next } = decodeAheadAnswer(reply.body, x509 !== undefined);
  const shares = given.map((one, which) => {
    if (one === null) return undefined;
    const { digest, message } = signed[which] as Signed;
    checkSeat(member, one.seat);
    const named = { message, digest: frostDigest(digest, plan?.commitments[which] ?? []) };
    const { share: part, evidence } = one;
    checkEvidence(member, mesh.trust, named, { part, evidence, serverKey: reply.serverKey }, checks);
    return part;
  });
  mesh.keepAhead(member, next);
  const parts = [answer.compact, ...(answer.x509 === undefined ? [] : [answer.x509])];
  for (const { seat } of parts) checkSeat(member, seat);
  const committed = parts.filter((part): part is CommitmentAnswer => "session" in part);
  const [partial] = parts.filter((part): part is PartialAnswer => "partial" in part);
  if ((partial === undefined) !== (compact === undefined))
    throw lied(member, "a partial signature for another group key");
  if (partial === undefined || compact === undefined) return { partial: undefined, committed, shares };
  const { partial: part, evidence } = partial;
  checkEvidence(member, mesh.trust, compact, { part, evidence, serverKey: reply.serverKey }, checks);
  return { partial: part, committed, shares };
}

/** Second round of FROST: requests the member's signature share, 32 bytes, with evidence; the combiner verifies it. */
export async function askShare(
  mesh: Mesh,
  member: CommitteeMember,
  request: {
    readonly session: Uint8Array;
    readonly signing: SigningSession;
    readonly signed: Signed;
    readonly as?: Asking | undefined;
    readonly signal: AbortSignal;
  },
  checks: SignatureChecks,
): Promise<Uint8Array> {
  const { session, signing, signed, as, signal } = request;
  const body = encodeFrostSignRequest({ session, commitments: signing.commitments });
  const reply = await mesh.request(member, { method: "POST", path: PATH.frostSign, body, signal }, as);
  const { seat, share, evidence } = decodeShareAnswer(reply.body);
  checkSeat(member, seat);
  const named = { ...signed, digest: frostDigest(signed.digest, signing.commitments) };
  checkEvidence(member, mesh.trust, named, { part: share, evidence, serverKey: reply.serverKey }, checks);
  return share;
}
