/** Messages with which a validator reads the records of another validator (docs/protocol/replication.md). */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, boolean, bytes, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";

/** Length in bytes of a record's id, and of a digest over ids and precedences. */
export const ID_LENGTH = 16;
/** Records are compared in groups, by the first byte of their ids. */
export const GROUP_COUNT = 256;

export const REPLICATION_LIMITS = {
  kinds: 64,
  entriesPerPage: 1_024,
  idsPerFetch: 64,
  recordBytes: 1 << 20,
  requestBytes: 4_352,
  /** A response ends with the first record that takes it beyond `recordBytes`, so it can be twice that size. */
  answerBytes: (2 << 20) + 1_024,
} as const;

/**
 * Of two records with the same key, the one with the higher precedence wins. The second number decides a tie in the
 * first.
 */
export type Precedence = readonly [number, number];

export function takesPrecedence(a: Precedence, b: Precedence): boolean {
  return a[0] === b[0] ? a[1] > b[1] : a[0] > b[0];
}

export interface RecordSummary {
  /** The number of the term that the validator follows. It acknowledges and signs nothing more for earlier terms. */
  readonly term: number;
  /** The last term for which the validator has taken over the records of earlier committees. */
  readonly readyTerm: number;
  /** Whether the validator was restored from a backup, and may still lack records that it acknowledged. */
  readonly isRestored: boolean;
  readonly kinds: readonly { readonly name: string; readonly digest: Uint8Array }[];
}

export interface ListingRequest {
  readonly kind: string;
  /** The reader's digest of each group. Only groups with a different digest are listed. */
  readonly digests: Uint8Array;
  /** The last id of the previous page. */
  readonly after: Uint8Array | null;
}

export interface ListingEntry {
  readonly id: Uint8Array;
  readonly precedence: Precedence;
}

/** The position before all records of any validator. */
export const FIRST_POSITION: Uint8Array = new Uint8Array(ID_LENGTH);

export interface ChangesRequest {
  readonly kind: string;
  /** A position from an earlier answer of the same validator, or `FIRST_POSITION`. */
  readonly after: Uint8Array;
}

/** One page of records, in the order in which the validator stored them. */
export interface RecordChanges {
  readonly entries: readonly ListingEntry[];
  /** The end of this page, 16 bytes that only their validator interprets. */
  readonly position: Uint8Array;
  readonly isLast: boolean;
  /** False if records are left out, because they have ended or lost their authority. */
  readonly isWhole: boolean;
}

export interface FetchRequest {
  readonly kind: string;
  readonly ids: readonly Uint8Array[];
}

/** The records for a prefix of the requested IDs; null for a record that the validator does not store. */
export type FetchedRecords = readonly (Uint8Array | null)[];

const SHORT: CborLimits = { maximumLength: REPLICATION_LIMITS.requestBytes, maximumDepth: 3 };
const LONG: CborLimits = { maximumLength: REPLICATION_LIMITS.answerBytes, maximumDepth: 3 };

const readName = text("the name of a kind of record", (name) => /^[a-z0-9.-]{1,32}$/.test(name));
const readId = bytes(ID_LENGTH);

const readSummary = tuple<RecordSummary>({
  term: uint(),
  readyTerm: uint(),
  isRestored: boolean,
  kinds: list(tuple({ name: readName, digest: readId }), 0, REPLICATION_LIMITS.kinds),
});

export function encodeRecordSummary({ term, readyTerm, isRestored, kinds }: RecordSummary): Uint8Array {
  return encodeCbor([term, readyTerm, isRestored, kinds.map(({ name, digest }) => [name, digest])]);
}

/** Decodes a CBOR-encoded `RecordSummary`. @throws Refusal `malformed` */
export function decodeRecordSummary(encoded: Uint8Array): RecordSummary {
  return readSummary(decodeCbor(encoded, "recordSummary", SHORT), "recordSummary");
}

const readListingRequest = tuple<ListingRequest>({
  kind: readName,
  digests: bytes(GROUP_COUNT * ID_LENGTH),
  after: nullable(readId),
});

export function encodeListingRequest({ kind, digests, after }: ListingRequest): Uint8Array {
  return encodeCbor([kind, digests, after]);
}

/** Decodes a CBOR-encoded `ListingRequest`. @throws Refusal `malformed` */
export function decodeListingRequest(encoded: Uint8Array): ListingRequest {
  return readListingRequest(decodeCbor(encoded, "listingRequest", SHORT), "listingRequest");
}

const readEntries = list(tuple({ id: readId, first: uint(), second: uint() }), 0, REPLICATION_LIMITS.entriesPerPage);
const readListing: Reader<readonly ListingEntry[]> = (value, field) =>
  readEntries(value, field).map(({ id, first, second }) => ({ id, precedence: [first, second] }));
const listingValue = (entries: readonly ListingEntry[]): CborValue =>
  entries.map(({ id, precedence }) => [id, ...precedence]);

export function encodeRecordListing(entries: readonly ListingEntry[]): Uint8Array {
  return encodeCbor(listingValue(entries));
}

/**
 * Decodes one page of record ids with their precedences.
 * @throws Refusal `malformed`
 */
export function decodeRecordListing(encoded: Uint8Array): readonly ListingEntry[] {
  return readListing(decodeCbor(encoded, "recordListing", LONG), "recordListing");
}

const readChangesRequest = tuple<ChangesRequest>({ kind: readName, after: readId });

export function encodeChangesRequest({ kind, after }: ChangesRequest): Uint8Array {
  return encodeCbor([kind, after]);
}

/** Decodes a CBOR-encoded `ChangesRequest`. @throws Refusal `malformed` */
export function decodeChangesRequest(encoded: Uint8Array): ChangesRequest {
  return readChangesRequest(decodeCbor(encoded, "changesRequest", SHORT), "changesRequest");
}

const readChanges = tuple<RecordChanges>({ entries: readListing, position: readId, isLast: boolean, isWhole: boolean });

export function encodeRecordChanges({ entries, position, isLast, isWhole }: RecordChanges): Uint8Array {
  return encodeCbor([listingValue(entries), position, isLast, isWhole]);
}

/** Decodes a CBOR-encoded `RecordChanges`. @throws Refusal `malformed` */
export function decodeRecordChanges(encoded: Uint8Array): RecordChanges {
  return readChanges(decodeCbor(encoded, "recordChanges", LONG), "recordChanges");
}

const readFetchRequest = tuple<FetchRequest>({ kind: readName, ids: list(readId, 1, REPLICATION_LIMITS.idsPerFetch) });

export function encodeFetchRequest({ kind, ids }: FetchRequest): Uint8Array {
  return encodeCbor([kind, ids]);
}

/** Decodes a CBOR-encoded `FetchRequest`. @throws Refusal `malformed` */
export function decodeFetchRequest(encoded: Uint8Array): FetchRequest {
  return readFetchRequest(decodeCbor(encoded, "fetchRequest", SHORT), "fetchRequest");
}

const readFetched = list(nullable(bytes(1, REPLICATION_LIMITS.recordBytes)), 1, REPLICATION_LIMITS.idsPerFetch);

export function encodeFetchedRecords(records: FetchedRecords): Uint8Array {
  return encodeCbor(records);
}

/** Decodes a CBOR-encoded `FetchedRecords`. @throws Refusal `malformed` */
export function decodeFetchedRecords(encoded: Uint8Array): FetchedRecords {
  return readFetched(decodeCbor(encoded, "fetchedRecords", LONG), "fetchedRecords");
}
