/**
 * Request and response bodies of the custodian API (docs/protocol/custody.md, section 5). All are strictly parsed,
 * size-limited CBOR. An operation has two rounds: a custodian first accepts it and returns a session id, and then uses
 * its share.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, extendedTuple, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import type { NonceCommitment } from "../../base/crypto/frost.js";
import type { PartialEvaluation } from "./threshold-oprf.js";
import type { PartialSecret } from "./threshold-x25519.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import type { RequestedChange } from "./approval.js";
import { MAXIMUM_INPUT_BYTES, STEP } from "./message.js";
import { MAXIMUM_USERS } from "./policy.js";

/** Size in bytes of the largest request of a run. */
export const RUN_BODY_BYTES = MAXIMUM_INPUT_BYTES + 32_768;
/** Maximum length of a message to sign. SSH clients need only a few hundred bytes. */
export const MAXIMUM_MESSAGE_BYTES = 65_536;
export const COMMIT_BODY_BYTES = MAXIMUM_MESSAGE_BYTES + 1_024;

const limits = (maximumLength: number): CborLimits => ({ maximumLength, maximumDepth: 3 });
const SMALL = limits(16_384);

/** Requests one step of a key generation or resharing (`run.ts`). */
export interface RunRequest {
  readonly plan: Uint8Array;
  readonly step: number;
  readonly messages: readonly Uint8Array[];
  /**
   * Extra input in two cases. A custodian that is new to an existing key gets the record whose shares are replaced. In
   * the step `judge` of an import, every custodian gets the customer's dealing.
   */
  readonly attached?: Uint8Array;
}

const encodedPlan = bytes(1, 16_384);
const encodedRecord = bytes(1, 32_768);
const readMessages = list(bytes(1, MAXIMUM_INPUT_BYTES), 0, MAXIMUM_COMMITTEE);
const readRun = extendedTuple<Omit<RunRequest, "attached">, Required<Pick<RunRequest, "attached">>>(
  { plan: encodedPlan, step: uint(STEP.store), messages: readMessages },
  { attached: encodedRecord },
);

export function encodeRunRequest({ plan, step, messages, attached }: RunRequest): Uint8Array {
  const fields = [plan, step, [...messages]];
  return encodeCbor(attached === undefined ? fields : [...fields, attached]);
}

/** Decodes a CBOR-encoded `RunRequest`. @throws Refusal `malformed`, as every decoder here. */
export function decodeRunRequest(encoded: Uint8Array): RunRequest {
  return readRun(decodeCbor(encoded, "run", limits(RUN_BODY_BYTES)), "run");
}

/** Proves that every custodian has stored a record's shares, so that older shares can be erased. */
export interface FinishRequest {
  readonly record: Uint8Array;
  readonly receipts: readonly Uint8Array[];
}

const readFinish = tuple<FinishRequest>({ record: encodedRecord, receipts: readMessages });

export function encodeFinishRequest({ record, receipts }: FinishRequest): Uint8Array {
  return encodeCbor([record, [...receipts]]);
}

export function decodeFinishRequest(encoded: Uint8Array): FinishRequest {
  return readFinish(decodeCbor(encoded, "finish", limits(RUN_BODY_BYTES)), "finish");
}

/** Round one of a signature, by Ed25519 or BLS: one share is to sign one message. */
export interface CommitRequest {
  readonly keyId: Uint8Array;
  /** Digest of the key's record, which selects the version whose shares are used. */
  readonly record: Uint8Array;
  readonly seat: number;
  readonly message: Uint8Array;
}

const readKeyId = bytes(16);

const readCommit = tuple<CommitRequest>({
  keyId: readKeyId,
  record: bytes(32),
  seat: uint(MAXIMUM_COMMITTEE),
  message: bytes(0, MAXIMUM_MESSAGE_BYTES),
});

export function encodeCommitRequest({ keyId, record, seat, message }: CommitRequest): Uint8Array {
  return encodeCbor([keyId, record, seat, message]);
}

export function decodeCommitRequest(encoded: Uint8Array): CommitRequest {
  return readCommit(decodeCbor(encoded, "commit", limits(COMMIT_BODY_BYTES)), "commit");
}

const readPartial = bytes(96);

/** One share's part of a BLS signature. */
export function encodePartialAnswer(partial: Uint8Array): Uint8Array {
  return encodeCbor(partial);
}

export function decodePartialAnswer(encoded: Uint8Array): Uint8Array {
  return readPartial(decodeCbor(encoded, "partial", SMALL), "partial");
}

export interface CommitAnswer {
  /** The session id to send back in round two, 16 bytes. */
  readonly session: Uint8Array;
  readonly hiding: Uint8Array;
  readonly binding: Uint8Array;
}

const readCommitAnswer = tuple<CommitAnswer>({ session: bytes(16), hiding: bytes(32), binding: bytes(32) });

export function encodeCommitAnswer({ session, hiding, binding }: CommitAnswer): Uint8Array {
  return encodeCbor([session, hiding, binding]);
}

export function decodeCommitAnswer(encoded: Uint8Array): CommitAnswer {
  return readCommitAnswer(decodeCbor(encoded, "commitment", SMALL), "commitment");
}

/** Round two: the commitments of all shares that sign. */
export interface SignRequest {
  readonly session: Uint8Array;
  readonly commitments: readonly NonceCommitment[];
}

const readSign = tuple<SignRequest>({
  session: bytes(16),
  commitments: list(
    tuple<NonceCommitment>({ seat: uint(MAXIMUM_COMMITTEE), hiding: bytes(32), binding: bytes(32) }),
    1,
    MAXIMUM_COMMITTEE,
  ),
});

export function encodeSignRequest({ session, commitments }: SignRequest): Uint8Array {
  return encodeCbor([session, commitments.map(({ seat, hiding, binding }) => [seat, hiding, binding])]);
}

export function decodeSignRequest(encoded: Uint8Array): SignRequest {
  return readSign(decodeCbor(encoded, "sign", SMALL), "sign");
}

const readShare = bytes(32);

export function encodeSignAnswer(share: Uint8Array): Uint8Array {
  return encodeCbor(share);
}

export function decodeSignAnswer(encoded: Uint8Array): Uint8Array {
  return readShare(decodeCbor(encoded, "share", SMALL), "share");
}

/** Round one of a decryption: one share is to be multiplied with another party's X25519 key. */
export interface BeginRequest {
  readonly keyId: Uint8Array;
  /** Digest of the key's record, which selects the version whose shares are used. */
  readonly record: Uint8Array;
  readonly seat: number;
  readonly publicKey: Uint8Array;
}

const readBegin = tuple<BeginRequest>({
  keyId: readKeyId,
  record: bytes(32),
  seat: uint(MAXIMUM_COMMITTEE),
  publicKey: bytes(32),
});

export function encodeBeginRequest({ keyId, record, seat, publicKey }: BeginRequest): Uint8Array {
  return encodeCbor([keyId, record, seat, publicKey]);
}

export function decodeBeginRequest(encoded: Uint8Array): BeginRequest {
  return readBegin(decodeCbor(encoded, "begin", SMALL), "begin");
}

const readSession = bytes(16);

/** Encodes a session id, which round one returns and round two sends back. */
export function encodeSession(session: Uint8Array): Uint8Array {
  return encodeCbor(session);
}

export function decodeSession(encoded: Uint8Array): Uint8Array {
  return readSession(decodeCbor(encoded, "session", SMALL), "session");
}

const readMultiplyAnswer = tuple<PartialSecret>({ point: bytes(32), challenge: bytes(32), response: bytes(32) });

export function encodeMultiplyAnswer({ point, challenge, response }: PartialSecret): Uint8Array {
  return encodeCbor([point, challenge, response]);
}

export function decodeMultiplyAnswer(encoded: Uint8Array): PartialSecret {
  return readMultiplyAnswer(decodeCbor(encoded, "part", SMALL), "part");
}

/** Round one of the pseudo-random function: one share is to evaluate a blinded input. */
export interface BlindedRequest {
  readonly keyId: Uint8Array;
  /** Digest of the key's record, which selects the version whose shares are used. */
  readonly record: Uint8Array;
  readonly seat: number;
  readonly element: Uint8Array;
}

const readBlinded = tuple<BlindedRequest>({
  keyId: readKeyId,
  record: bytes(32),
  seat: uint(MAXIMUM_COMMITTEE),
  element: bytes(32),
});

export function encodeBlindedRequest({ keyId, record, seat, element }: BlindedRequest): Uint8Array {
  return encodeCbor([keyId, record, seat, element]);
}

export function decodeBlindedRequest(encoded: Uint8Array): BlindedRequest {
  return readBlinded(decodeCbor(encoded, "blinded", SMALL), "blinded");
}

const readEvaluateAnswer = tuple<PartialEvaluation>({ element: bytes(32), proof: bytes(64) });

export function encodeEvaluateAnswer({ element, proof }: PartialEvaluation): Uint8Array {
  return encodeCbor([element, proof]);
}

export function decodeEvaluateAnswer(encoded: Uint8Array): PartialEvaluation {
  return readEvaluateAnswer(decodeCbor(encoded, "evaluation", SMALL), "evaluation");
}

export function encodeStatusRequest(keyId: Uint8Array): Uint8Array {
  return encodeCbor(keyId);
}

export function decodeStatusRequest(encoded: Uint8Array): Uint8Array {
  return readKeyId(decodeCbor(encoded, "status", SMALL), "status");
}

/** The state of a key at one custodian. */
export interface CustodyStatus {
  /** Digests of the records whose shares it holds. */
  readonly records: readonly Uint8Array[];
  /** When it deletes the key, in seconds since 1970; 0 if no deletion was requested. */
  readonly deletion: number;
  /** Changes that await approval: each user has requested one at most. */
  readonly changes: readonly RequestedChange[];
}

export const readChange = tuple<RequestedChange>({
  plan: encodedPlan,
  users: list(bytes(32), 1, MAXIMUM_USERS + 1),
  due: uint(),
});

const readChanges = list(readChange, 0, MAXIMUM_USERS + 1);

function changesValue(changes: readonly RequestedChange[]): CborValue {
  return changes.map(({ plan, users, due }) => [plan, [...users], due]);
}

const readStatus = tuple<CustodyStatus>({ records: list(bytes(32), 0, 16), deletion: uint(), changes: readChanges });
const STATUS_LIMITS: CborLimits = { maximumLength: 1 << 20, maximumDepth: 4 };
/** Size in bytes of the largest status: every user has requested a change of its own. */
export const STATUS_ANSWER_BYTES = STATUS_LIMITS.maximumLength;

export function encodeCustodyStatus({ records, deletion, changes }: CustodyStatus): Uint8Array {
  return encodeCbor([[...records], deletion, changesValue(changes)]);
}

export function decodeCustodyStatus(encoded: Uint8Array): CustodyStatus {
  return readStatus(decodeCbor(encoded, "status", STATUS_LIMITS), "status");
}

/** Requests or approves a change of custodians or policy, or cancels all requested changes. */
export interface ChangeRequest {
  readonly keyId: Uint8Array;
  /** The next version's plan; null to cancel. */
  readonly plan: Uint8Array | null;
}

const readChangeRequest = tuple<ChangeRequest>({ keyId: readKeyId, plan: nullable(encodedPlan) });

export function encodeChangeRequest({ keyId, plan }: ChangeRequest): Uint8Array {
  return encodeCbor([keyId, plan]);
}

export function decodeChangeRequest(encoded: Uint8Array): ChangeRequest {
  return readChangeRequest(decodeCbor(encoded, "change", SMALL), "change");
}

/** Requests the deletion of a key, or cancels the request. */
export interface DeleteRequest {
  readonly keyId: Uint8Array;
  readonly cancel: boolean;
}

const readDelete = tuple<DeleteRequest>({ keyId: readKeyId, cancel: boolean });

export function encodeDeleteRequest({ keyId, cancel }: DeleteRequest): Uint8Array {
  return encodeCbor([keyId, cancel]);
}

export function decodeDeleteRequest(encoded: Uint8Array): DeleteRequest {
  return readDelete(decodeCbor(encoded, "delete", SMALL), "delete");
}
