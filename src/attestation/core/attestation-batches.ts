/**
 * Messages between members about batches of attestation records (docs/protocol/attestation.md, section 4). Records
 * are sent as the payloads that members sign. A batch here is a set of attestation records whose Merkle root one
 * transaction appends to the log.
 */
import { MAXIMUM_BATCH, attestationLeaf, batchRoot } from "./attestation-chain.js";
import { MAXIMUM_RECORD_LENGTH } from "../../ca/core/attestation-record.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, extendedTuple, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type PartialAnswer, decodePartialAnswer, encodePartialAnswer } from "../../committee/core/api.js";

/** Pending records per page. */
export const PAGE_RECORDS = 2_048;

const bytesOf = (records: number): number => records * (MAXIMUM_RECORD_LENGTH + 3) + 256;
/** Maximum length in bytes of a message with a complete batch, and of one with a page. */
export const BATCH_BYTES = bytesOf(MAXIMUM_BATCH);
export const PENDING_PAGE_BYTES = bytesOf(PAGE_RECORDS);

const LIMITS: CborLimits = { maximumLength: BATCH_BYTES, maximumDepth: 2 };
const payload = bytes(1, MAXIMUM_RECORD_LENGTH);
const payloads: Reader<Uint8Array[]> = list(payload, 0, MAXIMUM_BATCH);

/** Records that a member has signed and that are in no batch yet. */
export interface PendingPage {
  readonly payloads: readonly Uint8Array[];
  /** Position from which the next page begins; null after the last one. */
  readonly next: number | null;
  /** The committee's signature of each payload, or null where the member has none. Omitted if it has none at all. */
  readonly signatures?: readonly (Uint8Array | null)[];
}

const readPage = extendedTuple(
  { payloads: list(payload, 0, PAGE_RECORDS), next: nullable(uint()) },
  { signatures: list(nullable(bytes(96)), 0, PAGE_RECORDS) },
);

export function encodePendingPage({ payloads: all, next, signatures }: PendingPage): Uint8Array {
  return encodeCbor(signatures === undefined ? [all, next] : [all, next, signatures]);
}

/** Decodes a CBOR-encoded `PendingPage`. @throws Refusal `malformed` */
export function decodePendingPage(encoded: Uint8Array): PendingPage {
  return readPage(decodeCbor(encoded, "pending", LIMITS), "pending");
}

/** A batch that a member asks the others to sign. */
export interface BatchProposal {
  readonly number: number;
  readonly previousHead: Uint8Array;
  /**
   * Number of a final block. The fleets and appraisal policies as of that block decide how the records change
   * deadlines.
   */
  readonly policyBlock: number;
  /** The record payloads, sorted by leaf hash. */
  readonly payloads: readonly Uint8Array[];
}

const readProposal = tuple<BatchProposal>({ number: uint(), previousHead: bytes(32), policyBlock: uint(), payloads });

export function encodeBatchProposal({ number, previousHead, policyBlock, payloads: all }: BatchProposal): Uint8Array {
  return encodeCbor([number, previousHead, policyBlock, all]);
}

/** Decodes a CBOR-encoded `BatchProposal`. @throws Refusal `malformed` */
export function decodeBatchProposal(encoded: Uint8Array): BatchProposal {
  return readProposal(decodeCbor(encoded, "batch", LIMITS), "batch");
}

/**
 * A member's partial signature over a proposed batch, or else the positions of the records in it that the member cannot
 * confirm.
 */
export type BatchAnswer =
  | { readonly part: PartialAnswer; readonly unknown?: never }
  | { readonly part?: never; readonly unknown: readonly number[] };

const readAnswer = tuple({
  part: nullable(bytes(1, 512)),
  unknown: list(uint(MAXIMUM_BATCH - 1), 0, MAXIMUM_BATCH),
});

export function encodeBatchAnswer({ part, unknown = [] }: BatchAnswer): Uint8Array {
  return encodeCbor([part === undefined ? null : encodePartialAnswer(part), unknown]);
}

/** Decodes a CBOR-encoded `BatchAnswer`. @throws Refusal `malformed` */
export function decodeBatchAnswer(encoded: Uint8Array): BatchAnswer {
  const { part, unknown } = readAnswer(decodeCbor(encoded, "batchAnswer", LIMITS), "batchAnswer");
  if (part === null) return { unknown };
  if (unknown.length === 0) return { part: decodePartialAnswer(part) };
  throw malformed("batchAnswer", "has both a signature and records that are not confirmed");
}

export function encodeBatchContent(all: readonly Uint8Array[]): Uint8Array {
  return encodeCbor(all);
}

/**
 * Decodes a batch's content: the payloads of its attestation records.
 * @throws Refusal `malformed`
 */
export function decodeBatchContent(encoded: Uint8Array): readonly Uint8Array[] {
  return payloads(decodeCbor(encoded, "batch", LIMITS), "batch");
}

/** Decodes the content of a batch, from any source. @returns undefined if it has another root @throws Refusal `malformed` */
export function contentWith(encoded: Uint8Array, root: Uint8Array): readonly Uint8Array[] | undefined {
  const payloads = decodeBatchContent(encoded);
  if (payloads.length === 0) return undefined;
  return equalBytes(batchRoot(payloads.map(attestationLeaf)), root) ? payloads : undefined;
}
