/**
 * Messages between members of a committee (docs/protocol/http.md, section 1): votes, requests for Ed25519 signatures,
 * and complete signatures. Deterministic CBOR with strict decoders, like `api.ts`.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, list, nullable, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import type { PartialAnswer } from "./api.js";

/** Maximum message size in bytes. The largest message contains an ACME order with 100 names. */
export const MAXIMUM_MEMBER_MESSAGE = 28_736;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_MEMBER_MESSAGE, maximumDepth: 4 };
const seat = uint(MAXIMUM_COMMITTEE);

/** Ordered statements that members vote on, each a function of the finalised chain. */
export const VOTE_KIND = {
  head: 1,
  checkpoint: 2,
  committeeList: 3,
  activation: 4,
  beacon: 5,
  succession: 6,
} as const;
export type VoteKind = (typeof VOTE_KIND)[keyof typeof VOTE_KIND];

/** A member's vote on an ordered statement. */
export interface Vote extends PartialAnswer {
  readonly kind: VoteKind;
  /**
   * Identifies the statement within its kind: ceremony * 2^20 + attempt for an activation, the epoch for a beacon, the
   * ceremony for a succession, and otherwise the tick.
   */
  readonly number: number;
}

const readVoteFields = tuple<{ kind: number; number: number; seat: number; partial: Uint8Array; evidence: Uint8Array }>(
  {
    kind: uint(6),
    number: uint(),
    seat,
    partial: bytes(96),
    evidence: bytes(64),
  },
);

const readVote: Reader<Vote> = (value, field) => {
  const vote = readVoteFields(value, field);
  if (vote.kind === 0) throw malformed(`${field}.kind`, "must be from 1 to 6");
  return { ...vote, kind: vote.kind as VoteKind };
};

const voteFields = ({ kind, number, seat, partial, evidence }: Vote) => [kind, number, seat, partial, evidence];

export function decodeVote(encoded: Uint8Array): Vote {
  return readVote(decodeCbor(encoded, "vote", LIMITS), "vote");
}

/** Maximum votes in one request, enough for one of each kind. */
export const MAXIMUM_VOTES = 6;

export function encodeVotes(votes: readonly Vote[]): Uint8Array {
  return encodeCbor(votes.map(voteFields));
}

export function decodeVotes(encoded: Uint8Array): Vote[] {
  return list(readVote, 1, MAXIMUM_VOTES)(decodeCbor(encoded, "votes", LIMITS), "votes");
}

/** The complete swarm signature if it exists; otherwise whether the vote was counted. */
export type VoteReceipt = Uint8Array | boolean;

export function encodeVoteReceipts(receipts: readonly VoteReceipt[]): Uint8Array {
  return encodeCbor([...receipts]);
}

/** @param count the number of votes that were sent */
export function decodeVoteReceipts(encoded: Uint8Array, count: number): VoteReceipt[] {
  const receipt: Reader<VoteReceipt> = (value, field) => (typeof value === "boolean" ? value : bytes(96)(value, field));
  return list(receipt, count, count)(decodeCbor(encoded, "voteReceipts", LIMITS), "voteReceipts");
}

/** Response to a vote at `PATH.vote`: the complete swarm signature if it exists. */
export function encodeVoteAnswer(signature: Uint8Array | undefined): Uint8Array {
  return encodeCbor(signature ?? null);
}

/**
 * Messages that members sign with the Ed25519 group key on each other's request. Each member builds them itself: the
 * first four, selected by `number`, from the ledger, the others from the ledger and the data in the request.
 */
export const FROST_KIND = {
  head: 1,
  crl: 2,
  deltaCrl: 3,
  authority: 4,
  member: 5,
  est: 6,
  acme: 7,
  revocation: 8,
  rootHistory: 9,
  firstAuthority: 10,
  renewal: 11,
  link: 12,
  smallDevice: 13,
} as const;
export type FrostKind = (typeof FROST_KIND)[keyof typeof FROST_KIND];

/** Request between members for a commitment to an Ed25519 signature on a message that both have built. */
export interface FrostCommitRequest {
  readonly kind: FrostKind;
  /** The number of the head or CRL, or the key generation for a CA certificate; otherwise 0. */
  readonly number: number;
  /** Seat of the requesting member. */
  readonly seat: number;
  /** Input that signers need, besides the ledger, to build the message. */
  readonly request: Uint8Array | undefined;
}

const readFrostCommit = tuple({
  kind: oneOf(...Object.values(FROST_KIND)),
  number: uint(),
  seat,
  request: nullable(bytes(1, 28_672)),
});

export function encodeFrostCommitRequest(commit: FrostCommitRequest): Uint8Array {
  const { kind, number, seat: asking, request } = commit;
  return encodeCbor([kind, number, asking, request ?? null]);
}

export function decodeFrostCommitRequest(encoded: Uint8Array): FrostCommitRequest {
  const { kind, request, ...rest } = readFrostCommit(decodeCbor(encoded, "frostCommit", LIMITS), "frostCommit");
  return { ...rest, kind: kind as FrostKind, request: request ?? undefined };
}

/** A member's request for its own certificate. The remaining certificate fields come from the validator registry. */
export interface MemberRequest {
  readonly account: Uint8Array;
  readonly period: number;
  readonly k: number;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly expires: number;
}

const readMemberRequest = tuple<MemberRequest>({
  account: bytes(20),
  period: uint(),
  k: uint(0xffff_ffff),
  notBefore: uint(),
  expires: uint(),
});

export function encodeMemberRequest({ account, period, k, notBefore, expires }: MemberRequest): Uint8Array {
  return encodeCbor([account, period, k, notBefore, expires]);
}

export function decodeMemberRequest(encoded: Uint8Array): MemberRequest {
  const terms = readMemberRequest(decodeCbor(encoded, "memberRequest", LIMITS), "memberRequest");
  if (terms.notBefore >= terms.expires) throw malformed("memberRequest.expires", "is not after notBefore");
  return terms;
}

/** Kinds whose complete signatures members send to each other. */
export const SHARED_RESULTS = [
  FROST_KIND.head,
  FROST_KIND.crl,
  FROST_KIND.deltaCrl,
  FROST_KIND.authority,
  FROST_KIND.rootHistory,
  FROST_KIND.firstAuthority,
  FROST_KIND.link,
] as const;

/** A complete Ed25519 signature, sent between members. */
export interface FrostResult {
  readonly kind: (typeof SHARED_RESULTS)[number];
  readonly number: number;
  /** 64 bytes. */
  readonly signature: Uint8Array;
}

const readFrostResult = tuple({ kind: oneOf(...SHARED_RESULTS), number: uint(), signature: bytes(64) });

export function encodeFrostResult({ kind, number, signature }: FrostResult): Uint8Array {
  return encodeCbor([kind, number, signature]);
}

export function decodeFrostResult(encoded: Uint8Array): FrostResult {
  const { kind, ...rest } = readFrostResult(decodeCbor(encoded, "frostResult", LIMITS), "frostResult");
  return { ...rest, kind: kind as FrostResult["kind"] };
}
