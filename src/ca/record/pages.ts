/**
 * Requests for a member's claims (used serials), certificates or refusals in a range of devices, and the pages that
 * answer them (docs/protocol/committee.md, section 2.7).
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, extendedTuple, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import {
  END_OF_INDEXES,
  ENTRY_BYTES,
  type Entry,
  type PageContent,
  TABLES,
  type Table,
  bytesOf,
  deviceOf,
  entriesIn,
  hexOf,
} from "./entries.js";
import { type Coverage, type Gap, MAXIMUM_GAPS } from "./gaps.js";

/** Target page size in bytes. A member exceeds it to complete the last device's entries. */
export const PAGE_BYTES = 128 << 10;
/** Limit of an answer in bytes: both forms of one device's serials in a period, at the largest quota. */
export const MAXIMUM_PAGE_BYTES = 8 << 20;
/** Limit for the devices that a request names. */
export const MAXIMUM_NAMED = 256;
/** Longest validity of a registrar's signature in seconds. */
export const ACCESS_SECONDS = 600;
/** Number of each device's certificates in the view `last`. */
export const LAST_SHOWN = 2;

/** The devices from `from` up to, but without, `to`. */
export interface DeviceRange {
  readonly from: number;
  readonly to: number;
}

export interface WantedDevices extends DeviceRange {
  /** The devices of the range that the reader needs, ascending. A member may send the entries of the others too. */
  readonly only?: readonly number[] | undefined;
}

export interface RecordPage {
  /** All entries of the requested devices below `end`, sorted. */
  readonly entries: readonly Entry[];
  readonly end: number;
  /** Name of the committee term at whose beginning the member had all earlier entries of this table. */
  readonly known: string | null;
  /** The time from which the member's certificate record is complete; null if the member has no record. */
  readonly begins: number | null;
  /** Only for a request `withGaps`. The record is then complete from `begins` on except for these gaps. */
  readonly coverage?: Omit<Coverage, "begins">;
}

/** A new member's request for an earlier committee's records. */
export interface HandoverRequest extends WantedDevices {
  /** The ceremony that put its committee into office. */
  readonly ceremony: number;
  readonly table: PageContent;
  /** The first period of claims, or the earliest time of other entries. */
  readonly since: number;
  readonly withGaps?: boolean | undefined;
}

/** The position in this list is the view's number on the wire. */
const VIEWS = ["certificates", "last", "refusals"] as const;
export type View = (typeof VIEWS)[number];

export const tableOf = (view: View): Table => (view === "refusals" ? view : "certificates");

export interface RecordQuery extends DeviceRange {
  readonly view: View;
  /** Earliest time of entries. */
  readonly since: number;
  /** Selects the certificates with this serial, 16 bytes. */
  readonly serial: Uint8Array | null;
}

/** A registrar's statement `RecordAccess` for one member. */
export interface RecordAccess {
  readonly fleetId: number;
  readonly expiry: number;
  /** r | s | v, 65 bytes. */
  readonly signature: Uint8Array;
}

const REQUEST: CborLimits = { maximumLength: 256, maximumDepth: 1 };
const HANDOVER: CborLimits = { maximumLength: REQUEST.maximumLength + 9 * MAXIMUM_NAMED, maximumDepth: 2 };
const PAGE: CborLimits = { maximumLength: MAXIMUM_PAGE_BYTES, maximumDepth: 4 };
const INDEX = uint(END_OF_INDEXES);
const TIME = uint(2 ** 40 - 1);

const HANDOVER_ITEMS = { ceremony: uint(), table: uint(TABLES.length - 1), from: INDEX, to: INDEX, since: TIME };
const readHandover = extendedTuple(HANDOVER_ITEMS, { withGaps: boolean });
const readNaming = tuple({ ...HANDOVER_ITEMS, withGaps: boolean, only: list(INDEX, 1, MAXIMUM_NAMED) });
const readQuery = tuple({
  fleetId: uint(),
  expiry: uint(),
  signature: bytes(65),
  view: uint(VIEWS.length - 1),
  from: INDEX,
  to: INDEX,
  since: TIME,
  serial: nullable(bytes(16)),
});
const readGaps = list((value, field) => list(TIME, 2, 2)(value, field) as unknown as Gap, 0, MAXIMUM_GAPS);
const readPage = extendedTuple(
  {
    entries: bytes(0, MAXIMUM_PAGE_BYTES),
    end: INDEX,
    known: nullable(text("the name of a committee term", (name) => name.length <= 100)),
    begins: nullable(TIME),
  },
  { coverage: tuple({ through: TIME, gaps: readGaps }) },
);

function withDevices<T extends DeviceRange>(request: T, field: string): T {
  if (request.from < request.to) return request;
  throw malformed(`${field}.to`, `is ${request.to}, which is not above the first index, ${request.from}`);
}

export function encodeHandoverRequest(request: HandoverRequest): Uint8Array {
  const { ceremony, table, from, to, since, withGaps, only } = request;
  const items = [ceremony, TABLES.indexOf(table), from, to, since];
  if (only !== undefined) return encodeCbor([...items, withGaps ?? false, [...only]]);
  return encodeCbor(withGaps === undefined ? items : [...items, withGaps]);
}

/** Decodes a CBOR-encoded `HandoverRequest`. @throws Refusal `malformed` */
export function decodeHandoverRequest(encoded: Uint8Array): HandoverRequest {
  const items = decodeCbor(encoded, "records", HANDOVER);
  const read = (Array.isArray(items) && items.length > 6 ? readNaming : readHandover)(items, "records");
  const request = withDevices<HandoverRequest>({ ...read, table: TABLES[read.table] as PageContent }, "records");
  const { from, to, only = [] } = request;
  const wrong = only.find((index, i) => index >= to || index <= (only[i - 1] ?? from - 1));
  if (wrong === undefined) return request;
  throw malformed("records.only", `has ${wrong}, but must ascend strictly within ${from} to ${to - 1}`);
}

export function encodeRecordQuery(query: RecordAccess & RecordQuery): Uint8Array {
  const { fleetId, expiry, signature, view, from, to, since, serial } = query;
  return encodeCbor([fleetId, expiry, signature, VIEWS.indexOf(view), from, to, since, serial]);
}

/**
 * Decodes a registrar's query, without verifying its signature.
 * @throws Refusal `malformed`
 */
export function decodeRecordQuery(encoded: Uint8Array): RecordAccess & RecordQuery {
  const query = readQuery(decodeCbor(encoded, "query", REQUEST), "query");
  return withDevices({ ...query, view: VIEWS[query.view] as View }, "query");
}

export function encodeRecordPage({ entries, end, known, begins, coverage }: RecordPage): Uint8Array {
  const further = coverage === undefined ? [] : [[coverage.through, coverage.gaps]];
  return encodeCbor([bytesOf(entries.join("")), end, known, begins, ...further]);
}

/**
 * Decodes a page. It must make progress, and contain strictly ascending entries of the requested devices, so that a
 * member cannot be counted twice for an entry.
 * @throws Refusal `malformed`
 */
export function decodeRecordPage(encoded: Uint8Array, table: PageContent, { from, to }: DeviceRange): RecordPage {
  const { entries: packed, ...page } = readPage(decodeCbor(encoded, "page", PAGE), "page");
  if (page.end <= from || page.end > to) throw malformed("page.end", `is ${page.end}, outside ${from + 1} to ${to}`);
  if (packed.length % ENTRY_BYTES[table] !== 0) throw malformed("page.entries", `have ${packed.length} bytes`);
  const entries = entriesIn(hexOf(packed), table);
  const [first, last] = [entries[0], entries.at(-1)];
  if (entries.some((entry, i) => i > 0 && entry <= (entries[i - 1] as Entry))) {
    throw malformed("page.entries", "are not strictly ascending");
  }
  if (first !== undefined && last !== undefined && (deviceOf(first) < from || deviceOf(last) >= page.end)) {
    throw malformed("page.entries", `are not all of the devices ${from} to ${page.end - 1}`);
  }
  return { ...page, entries };
}
