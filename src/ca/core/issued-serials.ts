/**
 * Report of a former committee to the next one, in the form of the releases: the (device, period, k) for which it has signed certificates, so that a
 * handover does not allow more certificates than the quota (docs/protocol.md, section 13.5).
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSerial } from "./issuance-rules.js";

export interface IssuedRecord extends DeviceSerial {
  /** SHA-256 of the signed bytes, 32 bytes. */
  readonly digest: Uint8Array;
}

/** Maximum number of records in one response, some 50 bytes each. */
export const MAXIMUM_SERIALS = 16_384;
/** Maximum number of records in all responses of one report: a member of a version before 0.3.0 needs 4 GB for so many. */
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
   * Name of the committee term at whose beginning the member knew all earlier records; null for none. Since then it has
   * signed nothing for periods in which earlier committees may have signed.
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

/** @throws Refusal `malformed` */
export function decodeSerialsRequest(encoded: Uint8Array): SerialsRequest {
  return readRequest(decodeCbor(encoded, "counters", SMALL), "counters");
}

export function encodeSerialsAnswer({ records, next, known }: SerialsAnswer): Uint8Array {
  return encodeCbor([records.map(({ index, period, k, digest }) => [index, period, k, digest]), next, known]);
}

/** @throws Refusal `malformed` */
export function decodeSerialsAnswer(encoded: Uint8Array): SerialsAnswer {
  return readAnswer(decodeCbor(encoded, "countersAnswer", LARGE), "countersAnswer");
}

/**
 * Returns whether enough members of a committee knew all earlier records: then more than f honest ones report the
 * records that it took over. Otherwise the committee before that one is asked as well, and so on. @param names of that
 * committee's term, and of later ones
 */
export function isChainWhole(
  reports: readonly Pick<SerialsAnswer, "known">[],
  names: ReadonlySet<string>,
  f: number,
): boolean {
  return reports.filter(({ known }) => known !== null && names.has(known)).length > 2 * f;
}
