/**
 * The handover report that older versions use: a former committee lists each (device, period, k) that it has signed, so
 * that the next committee does not exceed the quota (docs/protocol/committee.md, section 2.5).
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, nullable, text, tuple, uint } from "../../../base/encoding/reader.js";
import type { IssuedRecord } from "../claims.js";

/** Maximum number of records in one response, some 50 bytes each. */
export const MAXIMUM_SERIALS = 16_384;
/**
 * Maximum number of serials that one member may report over all its responses. An honest member stays below it, since a
 * version before 0.3.0 would need 4 GB to hold that many.
 */
export const MAXIMUM_REPORTED = 1 << 23;
/** Maximum length of a response in bytes. */
export const MAXIMUM_SERIALS_BYTES = 1 << 20;

export interface SerialsRequest {
  /** The ceremony that put the requesting member's committee into office. */
  readonly ceremony: number;
  /** Number of records received before. */
  readonly offset: number;
}

export interface SerialsAnswer {
  readonly records: readonly IssuedRecord[];
  /** Offset of the next records; null after the last ones. */
  readonly next: number | null;
  /**
   * The last term for which the member copied all serials that earlier committees had signed; null for none. In later
   * terms it has signed nothing for a period in which an earlier committee may have signed.
   */
  readonly known: string | null;
}

const SMALL: CborLimits = { maximumLength: 16_384, maximumDepth: 1 };
const LARGE: CborLimits = { maximumLength: MAXIMUM_SERIALS_BYTES, maximumDepth: 3 };

const readRequest = tuple<SerialsRequest>({ ceremony: uint(), offset: uint() });
const readRecord = tuple<IssuedRecord>({
  // Serials of members' certificates are above all device indexes: 48 bits, as in the record on disk.
  index: uint(2 ** 48 - 1),
  period: uint(),
  k: uint(0xffff_ffff),
  digest: bytes(32),
});
const readAnswer = tuple<SerialsAnswer>({
  records: list(readRecord, 0, MAXIMUM_SERIALS),
  next: nullable(uint()),
  known: nullable(text("the name of a committee term", (name) => name.length <= 100)),
});

export function encodeSerialsRequest({ ceremony, offset }: SerialsRequest): Uint8Array {
  return encodeCbor([ceremony, offset]);
}

/** Decodes a CBOR-encoded `SerialsRequest`. @throws Refusal `malformed` */
export function decodeSerialsRequest(encoded: Uint8Array): SerialsRequest {
  return readRequest(decodeCbor(encoded, "counters", SMALL), "counters");
}

export function encodeSerialsAnswer({ records, next, known }: SerialsAnswer): Uint8Array {
  return encodeCbor([records.map(({ index, period, k, digest }) => [index, period, k, digest]), next, known]);
}

/** Decodes a CBOR-encoded `SerialsAnswer`. @throws Refusal `malformed` */
export function decodeSerialsAnswer(encoded: Uint8Array): SerialsAnswer {
  return readAnswer(decodeCbor(encoded, "countersAnswer", LARGE), "countersAnswer");
}
