/** Paths and messages for twins (docs/protocol.md, section 27.5). */
import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Reader, boolean, bytes, tuple, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_SERVER_LENGTH } from "../../../base/statements/x509.js";
import type { TwinOptions } from "./twin.js";

export const TWIN_PATH = {
  /** POST, by any client: a twin certifies nothing that its original does not. */
  twin: "/v1/issuer/twin",
  /** POST, between members: the signatures of a list's twin. */
  listResult: "/v1/issuer/list-result",
  /** GET: the address at which a validator serves ACME with twins. */
  acmePlace: "/v1/issuer/acme-place",
  /** GET, with `/<index>`: the name of the issuer that the fleet of a device has chosen. */
  choice: "/v1/issuer/of-device",
  /** GET: the beginning of `crlTwinPath`. */
  list: "/crl/mesh-p256-",
  /** GET, PEM: the root's CRL and the complete list of each issuer, for software that reads one file. */
  allLists: "/crl/mesh-p256.pem",
} as const;

/** Returns the path of an issuer's complete or delta CRL, DER. */
export function crlTwinPath(issuerNumber: number, isDelta = false): string {
  return `${TWIN_PATH.list}${issuerNumber}${isDelta ? "-delta" : ""}.crl`;
}

/** Maximum length of each message in bytes. */
export const MAXIMUM_TWIN_MESSAGE_LENGTH = MAXIMUM_SERVER_LENGTH + 32;

const certificate = bytes(1, MAXIMUM_SERVER_LENGTH);

function decoded<T>(read: Reader<T>, encoded: Uint8Array, field: string): T {
  const value: CborValue = decodeCbor(encoded, field, { maximumLength: MAXIMUM_TWIN_MESSAGE_LENGTH, maximumDepth: 1 });
  return read(value, field);
}

export interface TwinRequest {
  /** The Ed25519 original, DER. */
  readonly certificate: Uint8Array;
}

export const encodeTwinRequest = (request: TwinRequest): Uint8Array => encodeCbor([request.certificate]);

/** @throws Refusal `malformed` */
export function decodeTwinRequest(encoded: Uint8Array): TwinRequest {
  return decoded(tuple<TwinRequest>({ certificate }), encoded, "twinRequest");
}

export interface TwinAnswer {
  /** DER. */
  readonly twin: Uint8Array;
  /** Number of its issuer: a client that does not know it needs a newer issuer chain. */
  readonly issuer: number;
}

export const encodeTwinAnswer = ({ twin, issuer }: TwinAnswer): Uint8Array => encodeCbor([twin, issuer]);

/** @throws Refusal `malformed` */
export function decodeTwinAnswer(encoded: Uint8Array): TwinAnswer {
  return decoded(tuple<TwinAnswer>({ twin: certificate, issuer: uint() }), encoded, "twinAnswer");
}

/** The request in an order to sign the twin of a certificate. */
export interface LeafOrder extends TwinRequest, TwinOptions {}

export function encodeLeafOrder(order: LeafOrder): Uint8Array {
  return encodeCbor([order.certificate, order.uriName, order.addresses]);
}

/** @throws Refusal `malformed` */
export function decodeLeafOrder(encoded: Uint8Array): LeafOrder {
  return decoded(tuple<LeafOrder>({ certificate, uriName: boolean, addresses: boolean }), encoded, "leafOrder");
}

/** The request in an order to sign the twin of a list. Members have the list, or build it from the ledger. */
export interface ListOrder {
  readonly isDelta: boolean;
  /** Of the head. */
  readonly number: number;
  /** The original's Ed25519 signature, which a member may not have received yet. */
  readonly original: Uint8Array;
}

const LIST_ORDER = { isDelta: boolean, number: uint(), original: bytes(64) };

export function encodeListOrder({ isDelta, number, original }: ListOrder): Uint8Array {
  return encodeCbor([isDelta, number, original]);
}

/** @throws Refusal `malformed` */
export function decodeListOrder(encoded: Uint8Array): ListOrder {
  return decoded(tuple<ListOrder>(LIST_ORDER), encoded, "listOrder");
}

export interface ListResult extends ListOrder {
  readonly issuer: number;
  /** r | s, 64 bytes. */
  readonly signature: Uint8Array;
}

export function encodeListResult({ isDelta, number, original, issuer, signature }: ListResult): Uint8Array {
  return encodeCbor([isDelta, number, original, issuer, signature]);
}

/** @throws Refusal `malformed` */
export function decodeListResult(encoded: Uint8Array): ListResult {
  return decoded(tuple<ListResult>({ ...LIST_ORDER, issuer: uint(), signature: bytes(64) }), encoded, "listResult");
}
