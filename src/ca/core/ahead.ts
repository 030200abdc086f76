/**
 * FROST without its first round trip (docs/protocol/certificates.md, section 3): members commit to nonces before they
 * know the message (RFC 9591 permits it), so that a device with such commitments of t members gets their signature
 * shares in the response to its request. It gets them with the first trust bundle, and with each certificate for the
 * next one. All of it is in the query of existing paths.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, entry, list, map, nullable, tuple, uint } from "../../base/encoding/reader.js";
import {
  type CommitmentAnswer,
  type FrostSignRequest,
  type ShareAnswer,
  readCommitment,
  readFrostSign,
  readShare,
} from "../../committee/core/api.js";
import { type IssueAnswer, decodeIssueAnswer, encodeIssueAnswer } from "./messages.js";

/** Name of the query parameter. */
export const AHEAD = "ahead";
/** Maximum number of FROST signatures per certificate: one for the compact form and one for X.509. */
export const MAXIMUM_MESSAGES = 2;
/** Limit in characters, so that the parameter fits into a request's header. */
export const MAXIMUM_AHEAD_LENGTH = 6_000;

const SMALL: CborLimits = { maximumLength: 16_384, maximumDepth: 4 };
const LARGE: CborLimits = { maximumLength: 131_072, maximumDepth: 4 };

/** A validator's answer to a device's first contact: the trust bundle, the CA certificate and FROST commitments. */
export interface Introduction {
  readonly bundle: Uint8Array | undefined;
  /** Mesh certificate, DER. */
  readonly authority: Uint8Array | undefined;
  readonly ahead: readonly CommitmentAnswer[];
}

const commitmentValue = ({ seat, session, hiding, binding }: CommitmentAnswer): CborValue => [
  seat,
  session,
  hiding,
  binding,
];
const readAhead = list(readCommitment, 0, MAXIMUM_MESSAGES);
const readIntroduction = tuple({
  bundle: nullable(bytes(1, LARGE.maximumLength)),
  authority: nullable(bytes(1, 8_192)),
  ahead: readAhead,
});

export function encodeIntroduction({ bundle, authority, ahead }: Introduction): Uint8Array {
  return encodeCbor([bundle ?? null, authority ?? null, ahead.map(commitmentValue)]);
}

/**
 * Decodes an introduction.
 * @throws Refusal `malformed`
 */
export function decodeIntroduction(encoded: Uint8Array): Introduction {
  const value = decodeCbor(encoded, "introduction", LARGE);
  const { bundle, authority, ahead } = readIntroduction(value, "introduction");
  return { bundle: bundle ?? undefined, authority: authority ?? undefined, ahead };
}

/** Encodes for each message the session of the called member, and the commitments of all signers. */
export function encodeAhead(sessions: readonly FrostSignRequest[]): string {
  const value = sessions.map(({ session, commitments }) => [
    session,
    commitments.map(({ seat, hiding, binding }) => [seat, hiding, binding]),
  ]);
  return Buffer.from(encodeCbor(value)).toString("base64url");
}

const readSessions = list(readFrostSign, 0, MAXIMUM_MESSAGES);

/** @param parameter the value of the query parameter `ahead` @throws Refusal `malformed` */
export function decodeAhead(parameter: string): readonly FrostSignRequest[] {
  return readSessions(decodeCbor(new Uint8Array(Buffer.from(parameter, "base64url")), AHEAD, SMALL), AHEAD);
}

/** Response to a certificate request with `AHEAD`. */
export interface AheadAnswer {
  readonly answer: IssueAnswer;
  /** For each message a signature share, or null if the session is unknown, used or expired. */
  readonly shares: readonly (ShareAnswer | null)[];
  /** Commitments for the next certificate. */
  readonly next: readonly CommitmentAnswer[];
}

const KEY = { answer: 1, shares: 2, next: 3 } as const;
const readAheadAnswer = map({
  answer: entry(KEY.answer, bytes(1, SMALL.maximumLength)),
  shares: entry(KEY.shares, list(nullable(readShare), 0, MAXIMUM_MESSAGES)),
  next: entry(KEY.next, readAhead),
});

export function encodeAheadAnswer({ answer, shares, next }: AheadAnswer): Uint8Array {
  const shareValue = (one: ShareAnswer | null): CborValue => one && [one.seat, one.share, one.evidence];
  return encodeCbor(
    new Map<number, CborValue>([
      [KEY.answer, encodeIssueAnswer(answer)],
      [KEY.shares, shares.map(shareValue)],
      [KEY.next, next.map(commitmentValue)],
    ]),
  );
}

/**
 * Decodes an issuance response with signature shares.
 * @throws Refusal `malformed`
 */
export function decodeAheadAnswer(encoded: Uint8Array, hasX509: boolean): AheadAnswer {
  const value = decodeCbor(encoded, "issueAnswer", SMALL);
  const { answer, shares, next } = readAheadAnswer(value, "issueAnswer");
  return { answer: decodeIssueAnswer(answer, hasX509), shares, next };
}

/** Returns the number of commitments that a query requests. @throws Refusal `malformed` */
export function messagesAhead(parameter: string): number {
  return uint(MAXIMUM_MESSAGES)(/^[0-9]$/.test(parameter) ? Number(parameter) : -1, AHEAD);
}
