/**
 * Ed25519 signatures of the swarm that members create on each other's request: for revocation heads and lists, the mesh
 * certificate, and members' certificates.
 *
 * A **topic** is one kind of message: from the fields of a request it builds the bytes to sign with the ledger's state,
 * or refuses, and may return a **claim**: a function that records on disk what is being signed, such as a certificate's
 * serial, so that this member never signs a conflicting message. The requesting member uses its own topic as well, so
 * that a signature requires t members that have each built and checked the message.
 */
import { CryptoError } from "../../../base/crypto/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import { type CommitmentAnswer, PATH } from "../../core/api.js";
import type { BatchAnswer, FrostBatch } from "../../core/frost-batch.js";
import { GatherError } from "../../core/gather.js";
import { type FrostCommitRequest, type FrostKind, encodeFrostCommitRequest } from "../../core/member-messages.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Combined, type Combining, combineShares, postForCommitment } from "./frost-session.js";
import type { OneRound } from "./one-round.js";
import type { Signer } from "./signer.js";
import type { PartialSignature } from "../../../base/crypto/threshold-bls.js";

/** A request for a topic, with its sender. */
export interface FrostTopicRequest extends FrostCommitRequest {
  /** SubjectPublicKeyInfo of the requesting member's registered TLS key, DER, 91 bytes. */
  readonly tlsKey: Uint8Array;
}

export interface FrostTopicAnswer {
  /** The bytes to sign. */
  readonly message: Uint8Array;
  /** A second message that the same claim covers. In a batch, its partial BLS signature is sent with the share. */
  readonly blsMessage?: Uint8Array | undefined;
  /**
   * Identifies the client for which the requesting member acts. Sessions are limited for each client, so that one
   * client cannot evict the sessions of others.
   */
  readonly asker?: string;
  /** Stores the record that must be on disk before this member sends a part. */
  readonly claim?: () => Promise<void>;
  /**
   * Defers the claim from the first round to the second. A member that has only committed has signed nothing, so a
   * request that too few members accept leaves no record.
   */
  readonly claimsLate?: boolean;
}

/**
 * Checks a signing request, and builds its message.
 * @throws SwarmkeepError `statement-unknown` for a message that this member does not know yet; others for requests that
 *   it refuses
 */
export type FrostTopic = (order: FrostTopicRequest) => Promise<FrostTopicAnswer> | FrostTopicAnswer;
export type FrostTopics = Readonly<Partial<Record<FrostKind, FrostTopic>>>;

/**
 * Returns the topic for a kind of message.
 * @throws SwarmkeepError `statement-unknown` for an unknown topic
 */
export function topicOf(topics: FrostTopics, kind: FrostKind): FrostTopic {
  const topic = topics[kind];
  if (topic !== undefined) return topic;
  throw new SwarmkeepError(`this member does not support signatures of kind ${kind}`, {
    kind: "refused",
    code: "statement-unknown",
    advice: "Use a member with the same version of the program.",
  });
}

/** Answers the first round of another member. @throws the errors of the topic */
export async function commitTo(
  signer: Signer,
  topics: FrostTopics,
  order: FrostTopicRequest,
): Promise<CommitmentAnswer> {
  const { message, asker = "", claim, claimsLate = false } = await topicOf(topics, order.kind)(order);
  if (!claimsLate) await claim?.();
  const { session, commitment } = signer.commit(message, `seat ${order.seat} ${asker}`, claimsLate ? claim : undefined);
  return { ...commitment, session };
}

/** Answers another member's batch. Its requests are checked concurrently, so that their records share a disk write. */
export async function answerBatch(
  signer: Signer,
  topics: FrostTopics,
  { seat, wanted, orders, tlsKey }: FrostBatch & Pick<FrostTopicRequest, "tlsKey">,
): Promise<BatchAnswer> {
  const outcomes = await Promise.all(
    orders.map(({ signing, ...order }) =>
      signer
        .shareReserved(signing, () => topicOf(topics, order.kind)({ ...order, seat, tlsKey }))
        .catch((error: unknown) => {
          if (error instanceof SwarmkeepError || error instanceof CryptoError) return error.code;
          throw error;
        }),
    ),
  );
  return { outcomes, next: Array.from({ length: wanted }, () => signer.reserve(seat)) };
}

export interface FrostSigning extends Combining {
  readonly oneRound?: OneRound | undefined;
  readonly topics: FrostTopics;
  readonly clock: Clock;
}

export interface SignedByCommittee {
  /** The signed bytes, as built by this member. */
  readonly message: Uint8Array;
  /** 64 bytes. */
  readonly signature: Uint8Array;
}

export interface CommitteeSigningRequest extends Pick<FrostTopicRequest, "kind" | "number" | "request"> {
  /**
   * Asks only as many members as needed, in the scheduler's order. This suits frequent messages that can wait while a
   * failed member is replaced.
   */
  readonly inTurns?: boolean;
  /**
   * Tries one round first, in which members store their records without knowing whether enough others accept. Use it
   * only for topics that never wait for outside hosts, since one slow request delays its whole batch.
   */
  readonly inOneRound?: boolean;
  /** Whether t other members sign without this one. */
  readonly abstains?: boolean;
}

/** The result of one attempt to collect a signature. */
export type SigningOutcome =
  | {
      readonly kind: "signed";
      readonly signature: Uint8Array;
      /** Other members' partial signatures of the `blsMessage`, as far as a batch has returned them; not verified. */
      readonly partials: readonly PartialSignature[];
    }
  | {
      readonly kind: "failed";
      readonly error: unknown;
      /**
       * Whether any member has already returned a signature share in a batch. Such a member has recorded the message on
       * disk, and rejects a conflicting message, such as another certificate with the same serial.
       */
      readonly hasBoundMembers: boolean;
    };

/** Milliseconds until a member that does not know the message yet is asked again. */
const BEHIND_MILLISECONDS = 200;

/**
 * Collects a signature: repeats requests to members that are slightly behind, and excludes those that fail.
 * @throws GatherError once fewer than t members are left; the signal's reason; errors of this member's own topic
 */
export async function signByCommittee(
  signing: FrostSigning,
  order: CommitteeSigningRequest,
  signal: AbortSignal,
): Promise<SignedByCommittee> {
  const own = await judgeOwnRequest(signing, order);
  const outcome = await collectSignature(signing, order, own, signal);
  if (outcome.kind === "failed") throw outcome.error;
  return { message: own.message, signature: outcome.signature };
}

/** Passes this member's request through its own topic, as the other signers will. @throws the errors of the topic */
export async function judgeOwnRequest(
  { topics, signer }: FrostSigning,
  { kind, number, request }: CommitteeSigningRequest,
): Promise<FrostTopicAnswer> {
  return topicOf(topics, kind)({ kind, number, request, seat: signer.seat, tlsKey: signer.tlsKey });
}

/** Collects the signature of a message that this member has already built and checked, and stores its record. */
export async function collectSignature(
  signing: FrostSigning,
  { inTurns = false, inOneRound = false, abstains = false, ...given }: CommitteeSigningRequest,
  { message, claim, claimsLate = false }: FrostTopicAnswer,
  signal: AbortSignal,
): Promise<SigningOutcome> {
  const { committee, signer, oneRound } = signing;
  let shares = 0;
  try {
    if (!claimsLate) await claim?.();
    const first = inOneRound && !abstains ? await oneRound?.sign(message, given) : undefined;
    if (first?.signature === undefined) shares = first?.shares ?? 0;
    const signature = first?.signature ?? (await inTwoRounds(signing, given, { message, inTurns, abstains }, signal));
    if (claimsLate) {
      // This member's share leaves the process only as a part of the signature, so its record can wait until now.
      await claim?.();
      signer.expectInOffice();
    }
    return { kind: "signed", signature, partials: first?.partials ?? [] };
  } catch (error) {
    // At least f others have recorded the message before the outage, so record it here too. With more than f members to
    // confirm that it was accepted in time, any t can sign a late retry of it.
    if (claimsLate && shares >= committee.quorum.f && isOutage(error)) await claim?.();
    return { kind: "failed", error, hasBoundMembers: shares > 0 };
  }
}

function inTwoRounds(
  signing: FrostSigning,
  order: Pick<CommitteeSigningRequest, "kind" | "number" | "request">,
  combined: Pick<Combined, "message" | "inTurns" | "abstains">,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { signer, peers, clock } = signing;
  const body = encodeFrostCommitRequest({ ...order, seat: signer.seat });
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && error.code === "statement-unknown" ? BEHIND_MILLISECONDS : undefined;
  // Requests that are no longer needed are still awaited, since aborting one would close the connection.
  const ask = (seat: number, abort: AbortSignal): Promise<CommitmentAnswer> =>
    retry(() => postForCommitment(peers, seat, PATH.frostCommit, body, signal), { signal: abort, clock, delayAfter });
  return combineShares(signing, { ...combined, what: `kind ${order.kind}, number ${order.number}`, ask }, signal);
}

/** Returns whether too few members have responded, and none has refused. */
function isOutage(error: unknown): boolean {
  const isRefusal = (one: unknown): boolean => one instanceof SwarmkeepError && one.kind === "refused";
  return error instanceof GatherError && !error.failures.some((failure) => isRefusal(failure.error));
}
