/** Paths and messages for twins (docs/protocol/issuer.md, section 5). */
import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, boolean, bytes, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_SERVER_LENGTH } from "../../base/statements/x509.js";
import type { TwinOptions } from "./twin.js";

export const TWIN_PATH = {
  /**
   * POST: returns a certificate's twin. Any client may ask, since a twin certifies nothing that its original does not.
   */
  twin: "/v1/issuer/twin",
  /** POST, between members: announces the finished signature of a CRL's twin. */
  listResult: "/v1/issuer/list-result",
  /** GET: the address at which a validator serves ACME with twins. */
  acmePlace: "/v1/issuer/acme-place",
  /** GET, with `/<index>`: the name of the issuer that the fleet of a device has chosen. */
  choice: "/v1/issuer/of-device",
  /** GET: the prefix of the paths that `crlTwinPath` returns. */
  list: "/crl/mesh-p256-",
  /** GET, PEM: the root's CRL and the complete list of each issuer, for software that reads one file. */
  allLists: "/crl/mesh-p256.pem",
} as const;

/** Asks for a twin that may end with its issuer, before its original. */
export const SHORT_TWIN_PATH = `${TWIN_PATH.twin}?short=1`;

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

/** Decodes a CBOR-encoded `TwinRequest`. @throws Refusal `malformed` */
export function decodeTwinRequest(encoded: Uint8Array): TwinRequest {
  return decoded(tuple<TwinRequest>({ certificate }), encoded, "twinRequest");
}

export interface TwinAnswer {
  /** The certificate signed by the P-256 issuer, DER. */
  readonly twin: Uint8Array;
  /** The number of the twin's issuer. A client that does not know this number must fetch a newer issuer chain. */
  readonly issuer: number;
}

export const encodeTwinAnswer = ({ twin, issuer }: TwinAnswer): Uint8Array => encodeCbor([twin, issuer]);

/** Decodes a CBOR-encoded `TwinAnswer`. @throws Refusal `malformed` */
export function decodeTwinAnswer(encoded: Uint8Array): TwinAnswer {
  return decoded(tuple<TwinAnswer>({ twin: certificate, issuer: uint() }), encoded, "twinAnswer");
}

/** A member's request that the others sign the twin of a certificate. */
export interface LeafTwinRequest extends TwinRequest, TwinOptions {}

export function encodeLeafTwinRequest(order: LeafTwinRequest): Uint8Array {
  return encodeCbor([order.certificate, order.uriName, order.addresses, ...(order.isShort === true ? [true] : [])]);
}

/** Decodes a CBOR-encoded `LeafTwinRequest`. @throws Refusal `malformed` */
export function decodeLeafTwinRequest(encoded: Uint8Array): LeafTwinRequest {
  const fields = { certificate, uriName: boolean, addresses: boolean };
  const read: Reader<LeafTwinRequest> = (value, field) =>
    Array.isArray(value) && value[3] === true
      ? tuple({ ...fields, isShort: boolean })(value, field)
      : tuple(fields)(value, field);
  return decoded(read, encoded, "leafOrder");
}

/** A member's request that the others sign the twin of a CRL. They have the CRL, or build it from the ledger. */
export interface ListTwinRequest {
  readonly isDelta: boolean;
  /** The number of the revocation head. */
  readonly number: number;
  /** The original's Ed25519 signature, which a member may not have received yet. */
  readonly original: Uint8Array;
}

const LIST_ORDER = { isDelta: boolean, number: uint(), original: bytes(64) };

export function encodeListTwinRequest({ isDelta, number, original }: ListTwinRequest): Uint8Array {
  return encodeCbor([isDelta, number, original]);
}

/** Decodes a CBOR-encoded `ListTwinRequest`. @throws Refusal `malformed` */
export function decodeListTwinRequest(encoded: Uint8Array): ListTwinRequest {
  return decoded(tuple<ListTwinRequest>(LIST_ORDER), encoded, "listOrder");
}

export interface ListResult extends ListTwinRequest {
  readonly issuer: number;
  /** r | s, 64 bytes. */
  readonly signature: Uint8Array;
}

export function encodeListResult({ isDelta, number, original, issuer, signature }: ListResult): Uint8Array {
  return encodeCbor([isDelta, number, original, issuer, signature]);
}

/** Decodes a CBOR-encoded `ListResult`. @throws Refusal `malformed` */
export function decodeListResult(encoded: Uint8Array): ListResult {
  return decoded(tuple<ListResult>({ ...LIST_ORDER, issuer: uint(), signature: bytes(64) }), encoded, "listResult");
}
