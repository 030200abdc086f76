/**
 * Judges the requests of Swarmkeep's own agent, and serves its direct route, on which the device asks t members and
 * combines their parts itself. Enrolments and agents without `relayed-renewal` use that route; renewals begin in
 * `renewing.ts`.
 */
import type { FirstBootProof } from "../../core/first-boot-batch.js";
import type { FindCode } from "../../core/first-boot.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { decodeAhead, encodeAheadAnswer } from "../../core/ahead.js";
import type { CommitmentAnswer, FrostSignRequest, ShareAnswer } from "../../../committee/core/api.js";
import { encodeIssueAnswer } from "../../core/messages.js";
import {
  type ApprovedRequest,
  type IssuanceTrust,
  type PresentedCode,
  type RequestChannel,
  judgeIssuance,
} from "../../core/issuance.js";
import type { IssuanceLedger } from "../../core/issuance-rules.js";
import type { RequestMemory } from "../../core/request-check.js";
import { knownAuthority } from "./authority.js";
import { type FrostSigning, type Signer, committeeTrust, notInOffice } from "../../../committee/node/published.js";
import { type Judged, judgeAlsoLate } from "./late-repeats.js";
import { hashOfCode } from "../../core/enrolment-codes.js";
import { type Origin, codeReference } from "../../record/notes.js";
import { renewalOrigin } from "../record/details.js";
import { requesterOf } from "../record/requesters.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { PooledSignatures } from "../../../base/runtime/pooled-signatures.js";
import { type IssuingOptions, issuanceLedger } from "./issuing.js";
import { type JudgedCertificate, prepareClaim } from "./pipeline.js";

export interface IssueOptions
  extends IssuingOptions, Pick<IssuanceTrust, "namingOf" | "lateRenewalUntil" | "givenScopeOf" | "retired"> {
  /** The codes of devices that make their key at first boot; without them, none is valid. */
  readonly codes?: {
    readonly find: FindCode;
    /** Checks that the code could be spent on this key, and stores nothing. @throws the errors of `spend` */
    expectOpen(
      ticket: string,
      fields: Pick<ApprovedRequest["fields"], "index" | "key">,
      batch?: FirstBootProof,
      isUnbound?: boolean,
    ): Promise<void>;
    /** Binds a code to the certified key, durably. @throws SwarmkeepError `code-used`, `not-first-boot` */
    spend(code: PresentedCode, fields: ApprovedRequest["fields"]): Promise<void>;
  };
  /**
   * Returns the other members, which can confirm that they signed a request whose start time has since passed. If
   * omitted, such a late retry is refused.
   */
  readonly members?: () => Pick<FrostSigning, "committee" | "peers">;
}

/** The records by which a member judges the proofs of an agent that has no key in the manifest. */
export type AgentProofs = Pick<IssueOptions, "codes" | "lateRenewalUntil" | "retired">;

/**
 * Answers a request of `CA_PATH.issue`: a partial signature for BLS, nonce commitments for Ed25519, and further
 * commitments for the X.509 form if it is requested. Both forms have their serials on disk before either response is
 * sent.
 * @param ahead the parameter of this name in the request's query (`src/ca/core/ahead.ts`), if present; empty from a
 * device without commitments
 * @param signal aborted if the device no longer waits
 */
export async function issue(
  options: IssueOptions,
  request: Uint8Array,
  channel: RequestChannel,
  ahead?: string,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const sessions = ahead === undefined ? undefined : ahead === "" ? [] : decodeAhead(ahead);
  const { signingStatus, checks, devices, queue } = options;
  const { signer } = signingStatus.inOffice();
  const device = new PooledSignatures();
  const judged = await signedByDevice(device, () =>
    judgeAgentRequest(options, request, channel, { ...checks, device }),
  );
  const { order } = judged;
  const { index } = order.serial;
  await expectCodeOpen(options, order);
  expectToken(devices.take(laneOf(order)), `for device ${index}`);
  return queue.run({ index, signal }, async () => {
    const claim = await prepareClaim(options, judged);
    if (order.code !== undefined) await options.codes?.spend(order.code, order.fields);
    await claim();
    // Sign nothing if this member left office while the request waited: it may already have reported its used serials
    // to the next committee, which would not learn of this one.
    if (signingStatus.inOffice().signer !== signer) throw notInOffice();
    return sign(signer, order, sessions);
  });
}

/** Refuses a thief of a used code before it takes from the device's rate limit. @throws the errors of `expectOpen` */
export async function expectCodeOpen({ codes }: IssueOptions, { code, fields }: ApprovedRequest): Promise<void> {
  if (code !== undefined) await codes?.expectOpen(code.ticket, fields, code.batch, code.isUnbound);
}

/** Names the rate limit of a request. Joins that a thief of the code could have made must not hold up renewals. */
export function laneOf({ code, serial }: ApprovedRequest): string {
  return code?.isUnbound === true ? `code ${serial.index}` : String(serial.index);
}

export interface JudgedAgentRequest extends JudgedCertificate {
  readonly order: ApprovedRequest;
}

/** Verifies an agent's request, and builds the forms that it asks for. @throws the errors of `judgeIssuance` */
export function judgeAgentRequest(
  options: IssueOptions,
  request: Uint8Array,
  channel: RequestChannel,
  checks: SignatureChecks = options.checks,
): JudgedAgentRequest {
  const { members } = options;
  const { trust, ledger, now, memory } = judgingState(options);
  const judge = (asOf: IssuanceLedger) => judgeIssuance(request, trust, asOf, channel, now, checks, memory);
  const { order, lateness }: Judged<ApprovedRequest> =
    members === undefined ? { order: judge(ledger) } : judgeAlsoLate(judge, ledger);
  if (order.attestation !== undefined) options.onAttestation?.(order.attestation);
  return { ...judgedOf(order, channel), lateRepeat: lateness && members && { lateness, ledger, members } };
}

export interface JudgingState {
  readonly trust: IssuanceTrust;
  readonly ledger: IssuanceLedger;
  /** Seconds since 1970. */
  readonly now: number;
  readonly memory: RequestMemory;
}

/** Returns this member's present inputs of `judgeIssuance`. */
export function judgingState(options: IssueOptions): JudgingState {
  const { context, signingStatus, issued, nodes } = options;
  const { committee, projection, finalised, expectIssued } = signingStatus.inOffice();
  const now = options.nowSeconds();
  const authority = knownAuthority(projection, committee.generation);
  const trust = {
    ...committeeTrust(context, { committee, projection, expectIssued }, now),
    crlUrl: authority?.facts.crlUrl,
    isUncertified: authority === undefined,
    namingOf: options.namingOf,
    lateRenewalUntil: options.lateRenewalUntil,
    givenScopeOf: options.givenScopeOf,
    hasHeldScope: (index: number, scope: string) => issued.certificates.hasScope(index, scope),
    findCode: options.codes?.find,
    retired: options.retired,
  };
  const memory = { nodes, hasSigned: (index: number, message: Uint8Array) => issued.hasSigned(index, message) };
  return { trust, ledger: issuanceLedger(projection, finalised), now, memory };
}

export function judgedOf(order: ApprovedRequest, channel: RequestChannel): JudgedAgentRequest {
  return {
    order,
    serial: order.serial,
    compact: order.message,
    x509: order.x509,
    facts: { ...order.fields, way: "own" },
    origin: { ...originOf(order, channel), scope: order.fields.scope },
  };
}

function originOf({ renewed, code }: ApprovedRequest, { device }: RequestChannel): Origin {
  // An agent signs the serial and the times, so a replay yields the same certificate.
  if (renewed !== undefined) return renewalOrigin(renewed, true);
  if (code !== undefined) return { proof: "code", reference: codeReference(hashOfCode(code.ticket)) };
  return { proof: device?.by === "pre-shared-key" ? "pre-shared-key" : "manifest-key" };
}

/** Records the error with which a request of `CA_PATH.issue` ends, for the device's registrar. */
export function noteRefusal(
  options: IssuingOptions,
  error: unknown,
  request: Uint8Array,
  channel: RequestChannel,
): void {
  const { context, signingStatus, issued, checks, nowSeconds } = options;
  issued.refusals.note(error, "own", nowSeconds(), () => {
    const { committee, projection, finalised } = signingStatus.inOffice();
    const trust = committeeTrust(context, { committee, projection }, nowSeconds());
    return requesterOf(request, channel, { trust, ledger: issuanceLedger(projection, finalised), checks });
  });
}

/** Returns this member's parts of the signatures for a certificate whose serial it has recorded as used. */
async function sign(
  signer: Signer,
  order: ApprovedRequest,
  sessions: readonly FrostSignRequest[] | undefined,
): Promise<Uint8Array> {
  failpoint("issuing.before-answer");
  const asker = `device ${order.serial.index}`;
  const commit = (message: Uint8Array): CommitmentAnswer => {
    const { session, commitment } = signer.commit(message, asker);
    return { ...commitment, session };
  };
  const isByBls = order.algorithm === COSE_ALG.bls;
  const answer = {
    compact: isByBls ? await signer.partialInPool(order.message) : commit(order.message),
    x509: order.x509 === undefined ? undefined : commit(order.x509),
  };
  if (sessions === undefined) return encodeIssueAnswer(answer);
  const messages = [...(isByBls ? [] : [order.message]), ...(order.x509 === undefined ? [] : [order.x509])];
  return encodeAheadAnswer({
    answer,
    shares:
      sessions.length === messages.length ? messages.map((message, i) => shareAhead(signer, message, sessions[i])) : [],
    next: messages.map(() => signer.commitAhead("device")),
  });
}

/**
 * Signs with nonces that were committed in advance. Returns null if the commitments are unusable; the device then runs
 * a second round.
 */
function shareAhead(signer: Signer, message: Uint8Array, session: FrostSignRequest | undefined): ShareAnswer | null {
  try {
    return session === undefined ? null : signer.shareAhead(message, session);
  } catch (error) {
    if (error instanceof CryptoError) return null;
    throw error;
  }
}

/**
 * Runs `judge` while the device's signatures are verified in the thread pool. An invalid signature overrides any result
 * or error of `judge`.
 */
async function signedByDevice<T>(device: PooledSignatures, judge: () => T): Promise<T> {
  const [judgement] = await Promise.allSettled([new Promise<T>((resolve) => resolve(judge()))]);
  if (!(await device.allValid())) {
    throw new Refusal("bad-signature", "the request, or a key in it, is not signed by the device for this mesh");
  }
  if (judgement.status === "rejected") throw judgement.reason;
  return judgement.value;
}
