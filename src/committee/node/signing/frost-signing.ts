/**
 * Ed25519 signatures of the swarm that members create on each other's request: for revocation heads and lists, the mesh
 * certificate, and members' certificates.
 *
 * A **topic** is one kind of message: from the fields of a request it builds the bytes to sign with the ledger's state,
 * or refuses, and returns the record that has to be on disk before this member signs. The requesting member uses its
 * own topic as well, so that a signature requires t members that have each built and checked the message.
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

/** A request for a topic, with its sender. */
export interface FrostOrder extends FrostCommitRequest {
  /** SubjectPublicKeyInfo of the requesting member's registered TLS key, DER, 91 bytes. */
  readonly tlsKey: Uint8Array;
}

export interface FrostTopicAnswer {
  /** The bytes to sign. */
  readonly message: Uint8Array;
  /**
   * Owner of the session in addition to the requesting member, so that many sessions for one owner do not replace those
   * of others.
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
 * @throws SwarmkeepError `statement-unknown` for a message that this member does not know yet; others for requests that
 * it refuses
 */
export type FrostTopic = (order: FrostOrder) => Promise<FrostTopicAnswer> | FrostTopicAnswer;
export type FrostTopics = Readonly<Partial<Record<FrostKind, FrostTopic>>>;

/** @throws SwarmkeepError `statement-unknown` for an unknown topic */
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
export async function commitTo(signer: Signer, topics: FrostTopics, order: FrostOrder): Promise<CommitmentAnswer> {
  const { message, asker = "", claim, claimsLate = false } = await topicOf(topics, order.kind)(order);
  if (!claimsLate) await claim?.();
  const { session, commitment } = signer.commit(message, `seat ${order.seat} ${asker}`, claimsLate ? claim : undefined);
  return { ...commitment, session };
}

/** Answers a batch of another member. Its orders are judged side by side, so that their records share a synchronisation. */
export async function answerBatch(
  signer: Signer,
  topics: FrostTopics,
  { seat, wanted, orders, tlsKey }: FrostBatch & Pick<FrostOrder, "tlsKey">,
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
  /** As built by this member. */
  readonly message: Uint8Array;
  /** 64 bytes. */
  readonly signature: Uint8Array;
}

export interface SigningOrder extends Pick<FrostOrder, "kind" | "number" | "request"> {
  /** Asks no more members than needed, by the rota. For messages that are many, and can wait for a member that fails. */
  readonly inTurns?: boolean;
  /**
   * Tries one round first, in which members store their records without knowing whether enough others accept. For topics
   * that answer without waiting for a client or its hosts, since a batch waits for all of its orders.
   * @param onShares called if it has failed after some members sent their shares
   */
  readonly inOneRound?: { readonly onShares: () => void } | undefined;
  /** Returns the message if t others may sign it although this member's topic has refused it with this error. */
  readonly despite?: (error: unknown) => Uint8Array | undefined;
}

/** Milliseconds until a member that does not know the message yet is asked again. */
const BEHIND_MILLISECONDS = 200;

/**
 * Collects a signature: repeats requests to members that are slightly behind, and excludes those that fail.
 * @throws GatherError once fewer than t members are left; the signal's reason; errors of this member's own topic
 */
export async function signByCommittee(
  signing: FrostSigning,
  { inTurns = false, inOneRound, despite, ...given }: SigningOrder,
  signal: AbortSignal,
): Promise<SignedByCommittee> {
  const { committee, signer, topics, oneRound } = signing;
  const { kind } = given;
  let own: FrostTopicAnswer;
  let abstains = false;
  try {
    own = await topicOf(topics, kind)({ ...given, seat: signer.seat, tlsKey: signer.tlsKey });
  } catch (error) {
    const message = despite?.(error);
    if (message === undefined) throw error;
    [own, abstains] = [{ message }, true];
  }
  const { message, claim, claimsLate = false } = own;
  if (!claimsLate) await claim?.();
  const first = inOneRound === undefined || abstains ? undefined : await oneRound?.sign(message, given);
  const shares = first?.signature === undefined ? (first?.shares ?? 0) : 0;
  if (shares > 0) inOneRound?.onShares();
  const signature =
    first?.signature ??
    (await inTwoRounds(signing, given, { message, inTurns, abstains }, signal).catch(async (error: unknown) => {
      // With this member, more than f are bound to the message, so that any t can sign it when they are back.
      if (claimsLate && shares > 0 && shares >= committee.quorum.f && isOutage(error)) await claim?.();
      throw error;
    }));
  if (claimsLate) {
    // This member's share leaves the process only as a part of the signature.
    await claim?.();
    signer.expectInOffice();
  }
  return { message, signature };
}

function inTwoRounds(
  signing: FrostSigning,
  order: Pick<SigningOrder, "kind" | "number" | "request">,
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
