/**
 * Bodies of the HTTP interface for anonymous credentials (docs/protocol/anonymous-credentials.md, sections 2 and
 * 3).
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { MAXIMUM_RECORD_LENGTH } from "../../../ca/core/attestation-record.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { MAXIMUM_PERIOD_LENGTH } from "./credential-period.js";
import { bytes, expectAscending, list, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import { concatBytes } from "../../../base/crypto/bytes.js";
import { CREDENTIAL_KEY_LENGTH } from "./credential.js";
import { BLINDED_LENGTH, CREDENTIAL_PART_LENGTH } from "./credential-issuance.js";
import { dealingLength } from "../../../base/crypto/dealing.js";
import { MAXIMUM_COMMITTEE, quorumOf } from "../../../base/statements/quorum.js";
import { TAG } from "../../../base/statements/tags.js";

/** The maximum size in bytes of a key's dealings, and of a proposal that contains them. */
export const DEALINGS_BYTES = 300_000;
const LARGE: CborLimits = { maximumLength: DEALINGS_BYTES, maximumDepth: 4 };
const SMALL: CborLimits = { maximumLength: 8_192, maximumDepth: 2 };
const MAXIMUM_DEALT = 3 * dealingLength("generation", MAXIMUM_COMMITTEE, quorumOf(MAXIMUM_COMMITTEE).t);
const seat = uint(MAXIMUM_COMMITTEE);

/** One member's dealings of x, y and z, the three secret scalars of a credential key. */
export interface Contribution {
  readonly dealer: number;
  /** The encoded dealings of x, y and z, concatenated. */
  readonly dealt: Uint8Array;
  /** Signature by the dealer's identity key. */
  readonly signature: Uint8Array;
}

/** The contributions whose sum is a key. */
export interface KeyDealings {
  /** Seats that dealt a bad share for an earlier key of this committee, ascending. */
  readonly excluded: readonly number[];
  /** The contributions, sorted by the dealer's seat. */
  readonly contributions: readonly Contribution[];
}

/** The proof that a dealer sent a bad share. */
export interface Complaint {
  readonly dealer: number;
  readonly receiver: number;
  /** 0 for x, 1 for y, 2 for z. */
  readonly scalar: number;
  /**
   * The Diffie-Hellman point of dealer and receiver (96 bytes), which decrypts the share. The next two fields prove
   * that it is correct.
   */
  readonly shared: Uint8Array;
  readonly challenge: Uint8Array;
  readonly response: Uint8Array;
}

export interface KeyProposal {
  readonly number: number;
  readonly epoch: number;
  /** Encoded `KeyDealings`. */
  readonly dealings: Uint8Array;
  /** The complaint that justifies replacing this committee's key; null for its first key. */
  readonly complaint: Complaint | null;
}

/** A partial signature over the statement CredentialKey, or the reason why the member gives none. */
export type ProposalAnswer = Uint8Array | Complaint;

const readContribution = tuple<Contribution>({ dealer: seat, dealt: bytes(1, MAXIMUM_DEALT), signature: bytes(96) });
const readDealings = tuple<KeyDealings>({
  excluded: list(seat, 0, MAXIMUM_COMMITTEE),
  contributions: list(readContribution, 1, MAXIMUM_COMMITTEE),
});
const readComplaint = tuple<Complaint>({
  dealer: seat,
  receiver: seat,
  scalar: uint(2),
  shared: bytes(96),
  challenge: bytes(32),
  response: bytes(32),
});
const readProposal = tuple<KeyProposal>({
  number: uint(),
  epoch: uint(),
  dealings: bytes(1, DEALINGS_BYTES),
  complaint: nullable(readComplaint),
});

function contributionValue({ dealer, dealt, signature }: Contribution): CborValue {
  return [dealer, dealt, signature];
}

function complaintValue({ dealer, receiver, scalar, shared, challenge, response }: Complaint): CborValue {
  return [dealer, receiver, scalar, shared, challenge, response];
}

export function encodeContribution(contribution: Contribution): Uint8Array {
  return encodeCbor(contributionValue(contribution));
}

export function decodeContribution(encoded: Uint8Array): Contribution {
  return readContribution(decodeCbor(encoded, "contribution", LARGE), "contribution");
}

export function encodeKeyDealings({ excluded, contributions }: KeyDealings): Uint8Array {
  return encodeCbor([[...excluded], contributions.map(contributionValue)]);
}

export function decodeKeyDealings(encoded: Uint8Array): KeyDealings {
  const dealings = readDealings(decodeCbor(encoded, "dealings", LARGE), "dealings");
  const dealers = dealings.contributions.map(({ dealer }) => dealer);
  expectAscending(dealings.excluded, "dealings.excluded");
  expectAscending(dealers, "dealings.contributions");
  return dealings;
}

export function encodeKeyProposal({ number, epoch, dealings, complaint }: KeyProposal): Uint8Array {
  return encodeCbor([number, epoch, dealings, complaint && complaintValue(complaint)]);
}

export function decodeKeyProposal(encoded: Uint8Array): KeyProposal {
  return readProposal(decodeCbor(encoded, "proposal", LARGE), "proposal");
}

export function encodeProposalAnswer(answer: ProposalAnswer): Uint8Array {
  return encodeCbor(answer instanceof Uint8Array ? answer : complaintValue(answer));
}

export function decodeProposalAnswer(encoded: Uint8Array): ProposalAnswer {
  const value = decodeCbor(encoded, "answer", SMALL);
  return Array.isArray(value) ? readComplaint(value, "answer") : bytes(96)(value, "answer");
}

/** A member's response to a request for a period's credential key. */
export interface PeriodOffer {
  /** The encoded statement that the key is valid in the period. */
  readonly payload: Uint8Array;
  /** The public key of each seat's shares: the points X, Y and Z, concatenated. */
  readonly memberKeys: readonly Uint8Array[];
  /** The member's partial signature over the statement. */
  readonly partial: Uint8Array;
}

const readOffer = tuple<PeriodOffer>({
  payload: bytes(1, MAXIMUM_PERIOD_LENGTH),
  memberKeys: list(bytes(CREDENTIAL_KEY_LENGTH), 1, MAXIMUM_COMMITTEE),
  partial: bytes(96),
});

export function encodePeriodOffer({ payload, memberKeys, partial }: PeriodOffer): Uint8Array {
  return encodeCbor([payload, [...memberKeys], partial]);
}

export function decodePeriodOffer(encoded: Uint8Array): PeriodOffer {
  return readOffer(decodeCbor(encoded, "offer", SMALL), "offer");
}

/** A machine's request for a part of a credential. */
export interface CredentialRequest {
  /** The requesting device's attestation record. */
  readonly record: Uint8Array;
  readonly keyNumber: number;
  readonly period: number;
  readonly blinded: Uint8Array;
  readonly channelBinding: Uint8Array;
  /** Signature over `requestToSign` by the key in the record. */
  readonly signature: Uint8Array;
}

const readRequest = tuple<CredentialRequest>({
  record: bytes(1, MAXIMUM_RECORD_LENGTH),
  keyNumber: uint(),
  period: uint(0xffff_ffff),
  blinded: bytes(BLINDED_LENGTH),
  channelBinding: bytes(32),
  signature: bytes(64),
});

type Unsigned = Omit<CredentialRequest, "signature">;

function requestFields({ record, keyNumber, period, blinded, channelBinding }: Unsigned): CborValue[] {
  return [record, keyNumber, period, blinded, channelBinding];
}

export function requestToSign(request: Unsigned, externalAad: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.credentialRequest), externalAad, encodeCbor(requestFields(request)));
}

export function encodeCredentialRequest(request: CredentialRequest): Uint8Array {
  return encodeCbor([...requestFields(request), request.signature]);
}

export function decodeCredentialRequest(encoded: Uint8Array): CredentialRequest {
  return readRequest(decodeCbor(encoded, "request", SMALL), "request");
}

export function encodeCredentialPart(part: Uint8Array): Uint8Array {
  return encodeCbor(part);
}

export function decodeCredentialPart(encoded: Uint8Array): Uint8Array {
  return bytes(CREDENTIAL_PART_LENGTH)(decodeCbor(encoded, "part", SMALL), "part");
}
