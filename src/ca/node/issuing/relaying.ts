/**
 * Signs the forms of an agent's certificate through one member, the coordinator, which forwards the device's signed
 * request to t - 1 others. `renewing.ts` and `small-devices.ts` differ in how they judge a request, and in their answers.
 */
import type { PartialSignature } from "../../../base/crypto/threshold-bls.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { decodePartialAnswer, encodePartialAnswer } from "../../../committee/core/api.js";
import { gather } from "../../../committee/core/gather.js";
import {
  FROST_KIND,
  type FrostKind,
  MAXIMUM_MEMBER_MESSAGE,
  decodeFrostCommitRequest,
  encodeFrostCommitRequest,
} from "../../../committee/core/member-messages.js";
import {
  type CalledRoute,
  type FrostSigning,
  type FrostTopic,
  type FrostTopicAnswer,
  type FrostTopicRequest,
  type SigningStatus,
  collectSignature,
  expectMember,
} from "../../../committee/node/published.js";
import type { ApprovedRequest } from "../../core/issuance.js";
import { CA_PATH } from "../../core/paths.js";
import { type JudgedAgentRequest, laneOf } from "./agent-requests.js";
import { FORM } from "./issued-store.js";
import type { IssuingOptions } from "./issuing.js";
import { prepareSignature } from "./pipeline.js";

/** Time limit for the signatures of one request. By then the device has turned to other members. */
export const SIGNING_MILLISECONDS = 10_000;

/** A certificate that this member is ready to sign. */
export interface PreparedForms extends FrostTopicAnswer {
  readonly order: ApprovedRequest;
}

/** Judges a request that a coordinator has forwarded, and prepares this member's part. */
export type RelayedJudge = (forwarded: FrostTopicRequest) => Promise<PreparedForms>;

/** @throws the errors of `prepareSignature` */
export async function prepareForms(
  options: IssuingOptions,
  judged: JudgedAgentRequest,
  coordinator: number,
): Promise<PreparedForms> {
  const { order } = judged;
  const blsMessage = order.algorithm === COSE_ALG.bls ? order.message : undefined;
  const prepared = await prepareSignature(
    options,
    { ...judged, message: order.message, blsMessage },
    coordinator,
    laneOf(order),
  );
  return { ...prepared, order };
}

/** Returns the messages that the Ed25519 group key signs, by their form. */
function ed25519Forms(order: ApprovedRequest): Map<number, Uint8Array> {
  const forms = new Map<number, Uint8Array>();
  if (order.algorithm === COSE_ALG.eddsa) forms.set(FORM.compact, order.message);
  if (order.x509 !== undefined) forms.set(FORM.x509, order.x509);
  return forms;
}

/** Returns the handler by which a member signs one form with Ed25519. The request's `number` names that form. */
export function relayedTopic(judge: RelayedJudge): FrostTopic {
  return async (forwarded) => {
    const { order, ...prepared } = await judge(forwarded);
    const message = ed25519Forms(order).get(forwarded.number);
    if (message !== undefined) return { ...prepared, message };
    throw malformed("frostCommit.number", `is ${forwarded.number}, but Ed25519 signs no such form`);
  };
}

/** Returns the route on which a member signs the compact form with BLS. */
export function partialRoute(
  signingStatus: SigningStatus,
  judges: Readonly<Record<"renewal" | "smallDevice", RelayedJudge>>,
): CalledRoute {
  return {
    method: "POST",
    path: CA_PATH.renewalPartial,
    bodyBytes: MAXIMUM_MEMBER_MESSAGE,
    async handle({ body }, caller) {
      const { signer } = signingStatus.inOffice();
      const forwarded = decodeFrostCommitRequest(body);
      const { tlsKey } = expectMember(caller, signingStatus, forwarded.seat);
      const judge = forwarded.kind === FROST_KIND.smallDevice ? judges.smallDevice : judges.renewal;
      const { blsMessage, claim } = await judge({ ...forwarded, tlsKey });
      if (blsMessage === undefined) throw malformed("request.algorithm", "is not BLS");
      await claim?.();
      signer.expectInOffice();
      return { body: encodePartialAnswer(signer.partial(blsMessage)) };
    },
  };
}

export interface RelayedRequest {
  readonly kind: FrostKind;
  readonly request: Uint8Array;
  /** See `CommitteeSigningRequest`. */
  readonly inOneRound: boolean;
  /** Throws for an invalid partial BLS signature, so that another member is asked. Without it, the device verifies them. */
  readonly checkPartial?: (partial: PartialSignature) => void;
}

export interface SignedForms {
  /** Complete Ed25519 signatures: of the compact form unless BLS signs it, then of the X.509 form if there is one. */
  readonly signatures: readonly Uint8Array[];
  /** The partial signatures of t members, if BLS signs the compact form. */
  readonly partials: readonly PartialSignature[];
}

/** Collects the signatures of all forms. @throws GatherError; the signal's reason; this member's own refusal */
export async function collectForms(
  signing: FrostSigning,
  relayed: RelayedRequest,
  own: PreparedForms,
  signal: AbortSignal,
): Promise<SignedForms> {
  const { signer } = signing;
  const { kind, request, inOneRound } = relayed;
  const signatures: Uint8Array[] = [];
  let known: readonly PartialSignature[] = [];
  for (const [number, message] of ed25519Forms(own.order)) {
    const forwarded = { kind, number, request, inTurns: true, inOneRound };
    const outcome = await collectSignature(signing, forwarded, { ...own, message }, signal);
    if (outcome.kind === "failed") throw outcome.error;
    signatures.push(outcome.signature);
    known = outcome.partials;
  }
  if (own.blsMessage === undefined) return { signatures, partials: [] };
  const partials = await completePartials(signing, relayed, known, signal);
  // Record the serial as used, unless signing with Ed25519 has already done so for both forms of the certificate.
  if (signatures.length === 0) await own.claim?.();
  return { signatures, partials: [{ seat: signer.seat, signature: signer.barePartial(own.blsMessage) }, ...partials] };
}

/**
 * Returns partial BLS signatures of t - 1 other members. `known` has those that arrived with the Ed25519 signature
 * shares; the rest are requested.
 */
async function completePartials(
  { committee, signer, peers, scheduler }: FrostSigning,
  { kind, request, checkPartial }: RelayedRequest,
  known: readonly PartialSignature[],
  signal: AbortSignal,
): Promise<readonly PartialSignature[]> {
  const needed = committee.quorum.t - 1 - known.length;
  if (needed === 0) return known;
  const body = encodeFrostCommitRequest({ kind, number: FORM.compact, seat: signer.seat, request });
  const { parts } = await gather({
    members: (scheduler?.next(needed) ?? peers.seats).filter((seat) => !known.some((one) => one.seat === seat)),
    needed,
    spare: 0,
    signal,
    async ask(seat, replaced) {
      const answer = peers.post(seat, CA_PATH.renewalPartial, body, signal).then(decodePartialAnswer);
      const { partial: signature } = await (scheduler?.watched(seat, answer, replaced) ?? answer);
      checkPartial?.({ seat, signature });
      return { seat, signature };
    },
  });
  return [...known, ...parts.map(({ part }) => part)];
}
