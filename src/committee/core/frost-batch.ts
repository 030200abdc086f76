/**
 * Messages of FROST in one round between members (docs/protocol/certificates.md, section 7.2). A batch has several orders,
 * each with commitments that the signers gave before, and its response has the shares and the next commitments.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, list, nullable, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type CommitmentAnswer, type FrostSignRequest, readCommitment, readFrostSign } from "./api.js";
import { FROST_KIND, type FrostKind, MAXIMUM_MEMBER_MESSAGE } from "./member-messages.js";

/** Orders in a batch, and commitments in its response: as many as a member has certificates in progress. */
export const MAXIMUM_BATCH = 8;
/** An order has a message between members and a commitment of each signer. */
export const MAXIMUM_BATCH_BYTES = MAXIMUM_BATCH * (MAXIMUM_MEMBER_MESSAGE + 72 * MAXIMUM_COMMITTEE);
const LIMITS: CborLimits = { maximumLength: MAXIMUM_BATCH_BYTES, maximumDepth: 6 };

/** The first three fields are those of `FrostCommitRequest`. */
export interface BatchOrder {
  readonly kind: FrostKind;
  readonly number: number;
  readonly request: Uint8Array | undefined;
  readonly signing: FrostSignRequest;
}

export interface FrostBatch {
  /** Seat of the requesting member. */
  readonly seat: number;
  /** Number of commitments for later batches. */
  readonly wanted: number;
  readonly orders: readonly BatchOrder[];
}

export interface BatchAnswer {
  /** For each order the signature share, 32 bytes, or the code of its error. */
  readonly outcomes: readonly (Uint8Array | string)[];
  readonly next: readonly CommitmentAnswer[];
}

const readOrder = tuple({
  // Other kinds are rare, or make their signers contact hosts.
  kind: oneOf<FrostKind>(FROST_KIND.est),
  number: uint(),
  request: nullable(bytes(1, MAXIMUM_MEMBER_MESSAGE)),
  signing: readFrostSign,
});
const readBatch = tuple({
  seat: uint(MAXIMUM_COMMITTEE),
  wanted: uint(MAXIMUM_BATCH),
  orders: list(readOrder, 0, MAXIMUM_BATCH),
});

export function encodeFrostBatch({ seat, wanted, orders }: FrostBatch): Uint8Array {
  const valueOf = ({ kind, number, request, signing }: BatchOrder): CborValue => [
    kind,
    number,
    request ?? null,
    [signing.session, signing.commitments.map((one) => [one.seat, one.hiding, one.binding])],
  ];
  return encodeCbor([seat, wanted, orders.map(valueOf)]);
}

/** @throws Refusal `malformed` */
export function decodeFrostBatch(encoded: Uint8Array): FrostBatch {
  const { orders, ...batch } = readBatch(decodeCbor(encoded, "frostBatch", LIMITS), "frostBatch");
  return { ...batch, orders: orders.map((order) => ({ ...order, request: order.request ?? undefined })) };
}

const [readShare, readCode] = [bytes(32), text("the code of an error", (code) => /^[a-z][a-z0-9-]{0,63}$/.test(code))];
const readOutcome: Reader<Uint8Array | string> = (value, field) =>
  typeof value === "string" ? readCode(value, field) : readShare(value, field);
const readAnswer = tuple<BatchAnswer>({
  outcomes: list(readOutcome, 0, MAXIMUM_BATCH),
  next: list(readCommitment, 0, MAXIMUM_BATCH),
});

export function encodeBatchAnswer({ outcomes, next }: BatchAnswer): Uint8Array {
  return encodeCbor([
    [...outcomes],
    next.map(({ seat, session, hiding, binding }) => [seat, session, hiding, binding]),
  ]);
}

/** @throws Refusal `malformed` */
export function decodeBatchAnswer(encoded: Uint8Array): BatchAnswer {
  return readAnswer(decodeCbor(encoded, "batchAnswer", LIMITS), "batchAnswer");
}
