/**
 * Messages of FROST in one round between members (docs/protocol/certificates.md, section 3.2). A batch has several requests,
 * each with commitments that the signers gave before, and its response has the shares and the next commitments.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, list, nullable, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type CommitmentAnswer, type FrostSignRequest, readCommitment, readFrostSign } from "./api.js";
import { FROST_KIND, type FrostKind, MAXIMUM_MEMBER_MESSAGE } from "./member-messages.js";

/** Maximum requests in a batch, and commitments in its response. Equals the limit on concurrent issuances. */
export const MAXIMUM_BATCH = 8;
/** Each request contains one message between members and one commitment for each signer. */
export const MAXIMUM_BATCH_BYTES = MAXIMUM_BATCH * (MAXIMUM_MEMBER_MESSAGE + 72 * MAXIMUM_COMMITTEE);
export const SHARE_BYTES = 32;
export const PARTIAL_BYTES = 96;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_BATCH_BYTES, maximumDepth: 6 };

/** One signing request. `kind`, `number` and `request` tell the signer which message to build. */
export interface BatchTopicRequest {
  readonly kind: FrostKind;
  readonly number: number;
  readonly request: Uint8Array | undefined;
  readonly signing: FrostSignRequest;
}

export interface FrostBatch {
  /** Seat of the requesting member. */
  readonly seat: number;
  /** Number of fresh commitments that the sender requests for later batches. */
  readonly wanted: number;
  readonly orders: readonly BatchTopicRequest[];
}

export interface BatchAnswer {
  /**
   * For each request, an error code or the signature share (32 bytes). If the request also needs a BLS signature, the
   * partial BLS signature (96 bytes) follows the share.
   */
  readonly outcomes: readonly (Uint8Array | string)[];
  readonly next: readonly CommitmentAnswer[];
}

const readRequest = tuple({
  // Only these kinds are batched. Other kinds are rare, or require signers to contact external hosts.
  kind: oneOf<FrostKind>(FROST_KIND.est, FROST_KIND.renewal),
  number: uint(),
  request: nullable(bytes(1, MAXIMUM_MEMBER_MESSAGE)),
  signing: readFrostSign,
});
const readBatch = tuple({
  seat: uint(MAXIMUM_COMMITTEE),
  wanted: uint(MAXIMUM_BATCH),
  orders: list(readRequest, 0, MAXIMUM_BATCH),
});

export function encodeFrostBatch({ seat, wanted, orders }: FrostBatch): Uint8Array {
  const valueOf = ({ kind, number, request, signing }: BatchTopicRequest): CborValue => [
    kind,
    number,
    request ?? null,
    [signing.session, signing.commitments.map((one) => [one.seat, one.hiding, one.binding])],
  ];
  return encodeCbor([seat, wanted, orders.map(valueOf)]);
}

/** Decodes a CBOR-encoded `FrostBatch`. @throws Refusal `malformed` */
export function decodeFrostBatch(encoded: Uint8Array): FrostBatch {
  const { orders, ...batch } = readBatch(decodeCbor(encoded, "frostBatch", LIMITS), "frostBatch");
  return { ...batch, orders: orders.map((order) => ({ ...order, request: order.request ?? undefined })) };
}

const [readShare, readCode] = [
  bytes(SHARE_BYTES, SHARE_BYTES + PARTIAL_BYTES),
  text("the code of an error", (code) => /^[a-z][a-z0-9-]{0,63}$/.test(code)),
];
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

/** Decodes a CBOR-encoded `BatchAnswer`. @throws Refusal `malformed` */
export function decodeBatchAnswer(encoded: Uint8Array): BatchAnswer {
  return readAnswer(decodeCbor(encoded, "batchAnswer", LIMITS), "batchAnswer");
}
