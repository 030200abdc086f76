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
 * Serials as strictly ascending numbers. Each number is a device's index and a position among the serials that the
 * device can have at one head, so that no report can name the serial of a device that is not revoked.
 */
export type Places = Float64Array;

export const placeOf = (index: number, position: number): number => index * MAXIMUM_SERIALS_PER_DEVICE + position;
export const indexAt = (place: number): number => Math.floor(place / MAXIMUM_SERIALS_PER_DEVICE);
export const positionAt = (place: number): number => place % MAXIMUM_SERIALS_PER_DEVICE;

const PLACE_BYTES = 6;
const PACKED = { maximumLength: PLACE_BYTES * CRL_ROOM + 16, maximumDepth: 1 } as const;
export const MAXIMUM_REPORT_LENGTH = PACKED.maximumLength + 128;

/** The content of a report. */
export interface Reported {
  /** The serials that the member does not deny. */
  readonly places: Places;
  /** Those of them that are in its record. A gap in that record could hide the others. */
  readonly recorded: Places;
}

export interface CrlReport {
  readonly seat: number;
  /** The result of `encodeReported`. */
  readonly packed: Uint8Array;
  /** The member's partial BLS signature of `reportToSign`, 96 bytes. */
  readonly signature: Uint8Array;
}

export function encodePlaces(places: Places): Uint8Array {
  const view = new DataView(new ArrayBuffer(PLACE_BYTES * places.length));
  places.forEach((place, i) => {
    view.setUint16(PLACE_BYTES * i, Math.floor(place / 2 ** 32));
    view.setUint32(PLACE_BYTES * i + 2, place % 2 ** 32);
  });
  return new Uint8Array(view.buffer);
}

/** @throws Refusal `malformed` */
export function decodePlaces(packed: Uint8Array): Places {
  if (packed.length % PLACE_BYTES !== 0) throw malformed("report.places", `have ${packed.length} bytes`);
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const places = new Float64Array(packed.length / PLACE_BYTES);
  for (let [i, previous] = [0, -1]; i < places.length; i++) {
    const place = view.getUint16(PLACE_BYTES * i) * 2 ** 32 + view.getUint32(PLACE_BYTES * i + 2);
    if (place <= previous) throw malformed("report.places", "are not strictly ascending");
    places[i] = previous = place;
  }
  return places;
}

export function encodeReported({ places, recorded }: Reported): Uint8Array {
  let at = 0;
  const inGaps = places.filter((place) => {
    while ((recorded[at] ?? Infinity) < place) at++;
    return recorded[at] !== place;
  });
  return encodeCbor([encodePlaces(recorded), encodePlaces(inGaps)]);
}

const readPacked = tuple({ recorded: bytes(0, PACKED.maximumLength), inGaps: bytes(0, PACKED.maximumLength) });

/** @throws Refusal `malformed` */
export function decodeReported(packed: Uint8Array): Reported {
  const parts = readPacked(decodeCbor(packed, "report.places", PACKED), "report.places");
  const [recorded, inGaps] = [decodePlaces(parts.recorded), decodePlaces(parts.inGaps)];
  const places = inGaps.length === 0 ? recorded : reportedBy(1, [recorded, inGaps]);
  if (places.length < recorded.length + inGaps.length) throw malformed("report.places", "repeat a serial");
  return { places, recorded };
}

/**
 * Returns the message of a report's signature. It has the seat, so that no reports combine to a group signature.
 * @param digest SHA-256 of the packed places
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

/** Returns the places that are in at least `least` of the reports. */
export function reportedBy(least: number, reports: readonly Places[]): Places {
  const cursors = reports.map((places) => ({ places, at: 0 }));
  const found: number[] = [];
  for (;;) {
    let [next, count] = [Infinity, 0];
    for (const { places, at } of cursors) next = Math.min(next, places[at] ?? Infinity);
    if (next === Infinity) return Float64Array.from(found);
    for (const cursor of cursors) {
      if (cursor.places[cursor.at] !== next) continue;
      cursor.at++;
      count++;
    }
    if (count >= least) found.push(next);
  }
}
