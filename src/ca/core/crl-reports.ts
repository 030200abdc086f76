/**
 * The reports from which members select the serials of a CRL (docs/protocol/certificates.md, section 4.1). A member
 * reports the serials of revoked devices that may have been issued, and thereby denies all others. Any t members
 * include an honest signer of each certificate, so a serial that t members deny was never issued.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";
import { CRL_ROOM } from "./crl-room.js";
import type { DrlHead } from "./drl.js";

/**
 * Serials as strictly ascending numbers. Each ordinal is a device's index and a position among the serials that the
 * device can have at one head, so that no report can name the serial of a device that is not revoked.
 */
export type Ordinals = Float64Array;

export const ordinalOf = (index: number, position: number): number => index * MAXIMUM_SERIALS_PER_DEVICE + position;
export const indexAt = (ordinal: number): number => Math.floor(ordinal / MAXIMUM_SERIALS_PER_DEVICE);
export const positionAt = (ordinal: number): number => ordinal % MAXIMUM_SERIALS_PER_DEVICE;

const ORDINAL_BYTES = 6;
const PACKED = { maximumLength: ORDINAL_BYTES * CRL_ROOM + 16, maximumDepth: 1 } as const;
export const MAXIMUM_REPORT_LENGTH = PACKED.maximumLength + 128;

/** The content of a report. */
export interface Reported {
  /** The serials that the member does not deny. */
  readonly ordinals: Ordinals;
  /** Those of them that are in its record. A gap in that record could hide the others. */
  readonly recorded: Ordinals;
}

export interface CrlReport {
  readonly seat: number;
  /** The result of `encodeReported`. */
  readonly packed: Uint8Array;
  /** The member's partial BLS signature of `reportToSign`, 96 bytes. */
  readonly signature: Uint8Array;
}

export function encodeOrdinals(ordinals: Ordinals): Uint8Array {
  const view = new DataView(new ArrayBuffer(ORDINAL_BYTES * ordinals.length));
  ordinals.forEach((ordinal, i) => {
    view.setUint16(ORDINAL_BYTES * i, Math.floor(ordinal / 2 ** 32));
    view.setUint32(ORDINAL_BYTES * i + 2, ordinal % 2 ** 32);
  });
  return new Uint8Array(view.buffer);
}

/** @throws Refusal `malformed` */
export function decodeOrdinals(packed: Uint8Array): Ordinals {
  if (packed.length % ORDINAL_BYTES !== 0) throw malformed("report.ordinals", `have ${packed.length} bytes`);
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const ordinals = new Float64Array(packed.length / ORDINAL_BYTES);
  for (let [i, previous] = [0, -1]; i < ordinals.length; i++) {
    const ordinal = view.getUint16(ORDINAL_BYTES * i) * 2 ** 32 + view.getUint32(ORDINAL_BYTES * i + 2);
    if (ordinal <= previous) throw malformed("report.ordinals", "are not strictly ascending");
    ordinals[i] = previous = ordinal;
  }
  return ordinals;
}

export function encodeReported({ ordinals, recorded }: Reported): Uint8Array {
  let at = 0;
  const inGaps = ordinals.filter((ordinal) => {
    while ((recorded[at] ?? Infinity) < ordinal) at++;
    return recorded[at] !== ordinal;
  });
  return encodeCbor([encodeOrdinals(recorded), encodeOrdinals(inGaps)]);
}

const readPacked = tuple({ recorded: bytes(0, PACKED.maximumLength), inGaps: bytes(0, PACKED.maximumLength) });

/** @throws Refusal `malformed` */
export function decodeReported(packed: Uint8Array): Reported {
  const parts = readPacked(decodeCbor(packed, "report.ordinals", PACKED), "report.ordinals");
  const [recorded, inGaps] = [decodeOrdinals(parts.recorded), decodeOrdinals(parts.inGaps)];
  const ordinals = inGaps.length === 0 ? recorded : reportedBy(1, [recorded, inGaps]);
  if (ordinals.length < recorded.length + inGaps.length) throw malformed("report.ordinals", "repeat a serial");
  return { ordinals, recorded };
}

/**
 * Returns the message of a report's signature. It has the seat, so that no reports combine to a group signature.
 * @param digest SHA-256 of the packed ordinals
 */
export function reportToSign(
  { number, blockNumber, expires }: Pick<DrlHead, "number" | "blockNumber" | "expires">,
  seat: number,
  digest: Uint8Array,
): Uint8Array {
  return encodeCbor([TAG.crlReport, number, blockNumber, expires, seat, digest]);
}

const readReport = tuple({
  seat: uint(MAXIMUM_COMMITTEE),
  packed: bytes(0, PACKED.maximumLength),
  signature: bytes(96),
});

export function encodeCrlReport({ seat, packed, signature }: CrlReport): Uint8Array {
  return encodeCbor([seat, packed, signature]);
}

/** Decodes a report without verification. @throws Refusal `malformed` */
export function decodeCrlReport(encoded: Uint8Array): CrlReport {
  return readReport(decodeCbor(encoded, "report", { maximumLength: MAXIMUM_REPORT_LENGTH, maximumDepth: 1 }), "report");
}

const SHORT = { maximumLength: 2_048, maximumDepth: 2 } as const;

export interface ReportRequest {
  /** The head's number. */
  readonly number: number;
  /** SHA-256 of a report in the asked member's proposal; null for its own report. */
  readonly digest: Uint8Array | null;
}

export const encodeReportRequest = ({ number, digest }: ReportRequest): Uint8Array => encodeCbor([number, digest]);

/** @throws Refusal `malformed` */
export function decodeReportRequest(encoded: Uint8Array): ReportRequest {
  return tuple({ number: uint(), digest: nullable(bytes(32)) })(decodeCbor(encoded, "request", SHORT), "request");
}

/** The input that the signers of a CRL need besides the ledger. */
export interface CrlProposal {
  /** The digest of the individually revoked certificates, if there are any. */
  readonly single: Uint8Array | undefined;
  /** SHA-256 of each report; undefined for the list of all possible serials. */
  readonly reports: readonly Uint8Array[] | undefined;
}

const readProposal = tuple({ single: nullable(bytes(32)), reports: list(bytes(32), 1, MAXIMUM_COMMITTEE) });

/** Without reports, the encoding is the one that members without `crl-reports` know. */
export function encodeCrlProposal({ single, reports }: CrlProposal): Uint8Array | undefined {
  return reports === undefined ? single : encodeCbor([single ?? null, [...reports]]);
}

/** @throws Refusal `malformed` */
export function decodeCrlProposal(encoded: Uint8Array | undefined): CrlProposal {
  if (encoded === undefined || encoded.length === 32) return { single: encoded, reports: undefined };
  const { single, reports } = readProposal(decodeCbor(encoded, "proposal", SHORT), "proposal");
  return { single: single ?? undefined, reports };
}

/** Returns the ordinals that are in at least `least` of the reports. */
export function reportedBy(least: number, reports: readonly Ordinals[]): Ordinals {
  const cursors = reports.map((ordinals) => ({ ordinals, at: 0 }));
  const found: number[] = [];
  for (;;) {
    let [next, count] = [Infinity, 0];
    for (const { ordinals, at } of cursors) next = Math.min(next, ordinals[at] ?? Infinity);
    if (next === Infinity) return Float64Array.from(found);
    for (const cursor of cursors) {
      if (cursor.ordinals[cursor.at] !== next) continue;
      cursor.at++;
      count++;
    }
    if (count >= least) found.push(next);
  }
}
