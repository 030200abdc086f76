/**
 * Records of ACME accounts and certificates that members keep, and the messages that pass them on
 * (docs/protocol/acme.md, section 5). A record consists of what a client or the committee has signed, so that it can
 * be taken from any validator.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";

export const RECORD_KIND = { account: 1, certificate: 2 } as const;
export type RecordKind = (typeof RECORD_KIND)[keyof typeof RECORD_KIND];

export const RECORD_LIMITS = {
  /** Maximum size of one record. */
  bytes: 98_304,
  /** Maximum size of a client's request within a record. */
  requestBytes: 12_288,
  /** Maximum number of requests in an account's record. */
  requests: 64,
  /** Maximum number of records under one lookup name. */
  named: 4,
  /** Maximum number of records in one handover page. */
  page: 128,
  /** Maximum size of a message that carries records. */
  messageBytes: 400_000,
} as const;

/** Records are compared in groups, by the first byte of their identifier. */
export const GROUPS = { number: 256, digestBytes: 16 } as const;

const RECORD: CborLimits = { maximumLength: RECORD_LIMITS.bytes, maximumDepth: 3 };
const MESSAGE: CborLimits = { maximumLength: RECORD_LIMITS.messageBytes, maximumDepth: 2 };
const kind = oneOf(...Object.values(RECORD_KIND));
const records = (maximum: number) => list(bytes(1, RECORD_LIMITS.bytes), 0, maximum);

export interface AccountRequest {
  /** Position of the signing key in the account's key history; 0 is the key in the account URL. */
  readonly position: number;
  /** The flattened JWS, as the client sent it. */
  readonly request: Uint8Array;
  /** For a request with a `bound` credential: the secret's signature over the key that signed the request. */
  readonly proof: Uint8Array | null;
}

export interface AccountRecord {
  /** The encoded account, as in the account URL. */
  readonly account: Uint8Array;
  /**
   * The initial contacts. The newAccount request itself is not replicated, since its capsule would let any member
   * obtain the MAC key.
   */
  readonly contact: readonly string[];
  readonly requests: readonly AccountRequest[];
}

const readRequest = tuple<AccountRequest>({
  position: uint(RECORD_LIMITS.requests),
  request: bytes(1, RECORD_LIMITS.requestBytes),
  proof: nullable(bytes(64)),
});
const readAccount = tuple<AccountRecord>({
  account: bytes(1, 2_048),
  contact: list(
    text("a contact", () => true),
    0,
    16,
  ),
  requests: list(readRequest, 0, RECORD_LIMITS.requests),
});

export function encodeAccountRecord({ account, contact, requests }: AccountRecord): Uint8Array {
  return encodeCbor([
    account,
    [...contact],
    requests.map(({ position, request, proof }) => [position, request, proof]),
  ]);
}

/** Decodes a CBOR-encoded `AccountRecord`. @throws Refusal `malformed` */
export function decodeAccountRecord(encoded: Uint8Array): AccountRecord {
  return readAccount(decodeCbor(encoded, "accountRecord", RECORD), "accountRecord");
}

export interface CertificateRecord {
  readonly fleetId: number;
  /** DER, with the signature of the Ed25519 group key. */
  readonly certificate: Uint8Array;
  /** The client's signed order, if it names a certificate to replace. */
  readonly order: Uint8Array | null;
}

const readCertificate = tuple<CertificateRecord>({
  fleetId: uint(),
  certificate: bytes(1, 32_768),
  order: nullable(bytes(1, 60_000)),
});

export function encodeCertificateRecord({ fleetId, certificate, order }: CertificateRecord): Uint8Array {
  return encodeCbor([fleetId, certificate, order]);
}

/** Decodes a CBOR-encoded `CertificateRecord`. @throws Refusal `malformed` */
export function decodeCertificateRecord(encoded: Uint8Array): CertificateRecord {
  return readCertificate(decodeCbor(encoded, "certificateRecord", RECORD), "certificateRecord");
}

/** Sends a member the records stored under one lookup name, and requests that member's records in return. */
export interface RecordExchange {
  readonly kind: RecordKind;
  /** The epoch of the committee that the sender believes to be in office. */
  readonly epoch: number;
  /** The 32-byte lookup name, such as the hash of an account key. */
  readonly name: Uint8Array;
  readonly records: readonly Uint8Array[];
}

const readExchange = tuple<RecordExchange>({
  kind,
  epoch: uint(),
  name: bytes(32),
  records: records(RECORD_LIMITS.named),
});

export function encodeRecordExchange(exchange: RecordExchange): Uint8Array {
  return encodeCbor([exchange.kind, exchange.epoch, exchange.name, [...exchange.records]]);
}

/** Decodes a CBOR-encoded `RecordExchange`. @throws Refusal `malformed` */
export function decodeRecordExchange(encoded: Uint8Array): RecordExchange {
  return readExchange(decodeCbor(encoded, "recordExchange", MESSAGE), "recordExchange");
}

/** The answer to an exchange. */
export function encodeRecordList(held: readonly Uint8Array[]): Uint8Array {
  return encodeCbor([...held]);
}

/**
 * Decodes the answer to a `RecordExchange`.
 * @throws Refusal `malformed`
 */
export function decodeRecordList(encoded: Uint8Array): Uint8Array[] {
  return records(RECORD_LIMITS.named)(decodeCbor(encoded, "records", MESSAGE), "records");
}

/** Requests all records in the groups whose digests differ from the sender's. */
export interface HandoverRequest {
  readonly kind: RecordKind;
  /** The ceremony that put the sender's committee into office. */
  readonly ceremony: number;
  /** The concatenated digests of the sender's record groups. */
  readonly digests: Uint8Array;
  /** `next` of the previous page. */
  readonly after: Uint8Array | null;
}

const readHandover = tuple<HandoverRequest>({
  kind,
  ceremony: uint(),
  digests: bytes(GROUPS.number * GROUPS.digestBytes),
  after: nullable(bytes(32)),
});

export function encodeHandoverRequest(request: HandoverRequest): Uint8Array {
  return encodeCbor([request.kind, request.ceremony, request.digests, request.after]);
}

/** Decodes a CBOR-encoded `HandoverRequest`. @throws Refusal `malformed` */
export function decodeHandoverRequest(encoded: Uint8Array): HandoverRequest {
  return readHandover(decodeCbor(encoded, "handoverRequest", MESSAGE), "handoverRequest");
}

export interface HandoverPage {
  readonly records: readonly Uint8Array[];
  /** Identifier of its last record, if more follow. */
  readonly next: Uint8Array | null;
  /** The number, counted from 1, of the last term of office for which the sender has taken over all earlier records. */
  readonly known: number | null;
}

const readPage = tuple<HandoverPage>({
  records: records(RECORD_LIMITS.page),
  next: nullable(bytes(32)),
  known: nullable(uint()),
});

export function encodeHandoverPage(page: HandoverPage): Uint8Array {
  return encodeCbor([[...page.records], page.next, page.known]);
}

/** Decodes a CBOR-encoded `HandoverPage`. @throws Refusal `malformed` */
export function decodeHandoverPage(encoded: Uint8Array): HandoverPage {
  return readPage(decodeCbor(encoded, "handoverPage", MESSAGE), "handoverPage");
}
