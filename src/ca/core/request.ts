/**
 * The request for a certificate (docs/protocol/certificates.md, section 3): every field of the requested certificate,
 * the device's authentication, and the channel binding.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../base/crypto/bytes.js";
import {
  COSE_ALG,
  COSE_TYP,
  type DeviceAlgorithm,
  type GroupAlgorithm,
  JOIN_METHOD,
  KEY_TYPE,
} from "../../base/statements/cose.js";
import { isScope } from "../../base/statements/scope.js";
import { TAG } from "../../base/statements/tags.js";
import { MAXIMUM_REQUESTED_NAMES } from "../../base/statements/x509.js";
import { when } from "../../base/statements/time.js";
import { MAXIMUM_RECORD_LENGTH } from "./attestation-record.js";
import { type CertificateFields, MAXIMUM_CERTIFICATE_LENGTH, certificateSerial } from "./certificate.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type SignedObject, type Signer, decodeSignedObject, signObject } from "../../base/encoding/cose.js";
import { type DeviceKey, algorithmOf, coseKey, readCoseKey } from "../../base/encoding/cose-key.js";
import { isAddressText } from "../../base/encoding/ip-address.js";
import type { ManifestEntry, ManifestProof } from "./manifest.js";
import { MAXIMUM_CSR_LENGTH } from "./x509/pkcs10.js";
import {
  type Reader,
  bytes,
  entry,
  list,
  map,
  oneOf,
  optional,
  text,
  tuple,
  uint,
} from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { isDnsName } from "../../base/encoding/x509/x509-names.js";
import { isCommonName } from "./x509/subject.js";

const U32 = 0xffff_ffff;
const PROOF_LENGTH = 64;
/** Maximum length of a path: 53 levels, one for each bit of an index. */
export const MAXIMUM_PATH_LENGTH = 53 * 32;
export const REQUEST_LIMITS: CborLimits = { maximumLength: 8_192, maximumDepth: 3 };

export const REQUEST_KIND = { enrol: 1, renew: 2 } as const;

/** Fields of the requested certificate, from which both sides compute the same payload (`requestedCertificate`). */
export interface RequestedFields {
  /** The device's index in the mesh. */
  readonly index: number;
  /** floor(block time / certificatePeriodSeconds) */
  readonly period: number;
  /** Number of the certificate in its period. */
  readonly k: number;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly expires: number;
  readonly scope: string;
  /** The key to certify. */
  readonly key: DeviceKey;
  /** The group key that should sign. */
  readonly algorithm: GroupAlgorithm;
  /** RFC 9266 `tls-exporter` of the connection, 32 bytes. */
  readonly channelBinding: Uint8Array;
  /** A PKCS#10 request by the certified key, if that key does not sign the request itself. */
  readonly csr: Uint8Array | undefined;
  /** Alternative to `csr`: the certified key's signature over `certifiedKeyProof`, 64 bytes. */
  readonly keyProof: Uint8Array | undefined;
  /**
   * Alternative to both: the certified key's signature over this whole request, 64 bytes, so that a copy serves no other
   * request (docs/protocol/certificates.md, section 3). Agents send it, and neither of the others, with a first-boot code.
   */
  readonly requestProof?: Uint8Array | undefined;
  /**
   * Set if an X.509 certificate with the same fields is requested too: its additional DNS names, strictly ascending
   * (docs/protocol/certificates.md, section 2.3).
   */
  readonly x509Names?: readonly string[] | undefined;
  /** The common name of the X.509 certificate, if the registrar has chosen one. */
  readonly commonName?: string | undefined;
  /** Names the profile of the X.509 certificate, unless that is `peer`; 32 bytes (docs/protocol/profiles.md, section 6). */
  readonly profileHash?: Uint8Array | undefined;
  /**
   * An attestation record for the certified key, if the fleet requires one (docs/protocol/attestation.md, section 6).
   */
  readonly attestation?: Uint8Array | undefined;
}

/** The device's manifest entry without the index, and its batch as recorded on the ledger. */
export interface Enrolment extends ManifestProof, Omit<ManifestEntry, "index"> {
  readonly fleetId: number;
  readonly batch: number;
}

export interface EnrolRequest extends RequestedFields {
  readonly kind: typeof REQUEST_KIND.enrol;
  readonly enrolment: Enrolment;
  /** One of `JOIN_METHOD`. */
  readonly joinMethod: number;
  /**
   * Identifies the first-boot code with which the device enrols. `enrolment.key` is then the key derived from that
   * code, and the manifest is not consulted.
   */
  readonly ticket?: string | undefined;
}

export interface RenewRequest extends RequestedFields {
  readonly kind: typeof REQUEST_KIND.renew;
  /** The certificate whose key signs the request. */
  readonly certificate: Uint8Array;
}

export type IssuanceRequest = EnrolRequest | RenewRequest;
/** A received request whose signature has not been verified. */
export type SignedRequest = SignedObject<DeviceAlgorithm> & { readonly request: IssuanceRequest };

const KEY = {
  kind: 1,
  index: 2,
  period: 3,
  k: 4,
  notBefore: 5,
  expires: 6,
  scope: 7,
  key: 8,
  algorithm: 9,
  channelBinding: 10,
  enrolment: 11,
  certificate: 12,
  joinMethod: 13,
  csr: 14,
  keyProof: 15,
  x509Names: 16,
  attestation: 17,
  commonName: 18,
  ticket: 19,
  profileHash: 20,
  requestProof: 21,
} as const;

const readEnrolmentFields = tuple({
  fleetId: uint(),
  batch: uint(),
  root: bytes(32),
  base: uint(),
  count: uint(),
  salt: bytes(32),
  keyType: oneOf(KEY_TYPE.ed25519, KEY_TYPE.p256),
  publicKey: bytes(32, 33),
  deviceClass: uint(0xff),
  path: bytes(0, MAXIMUM_PATH_LENGTH),
});

/**
 * Reads the enrolment fields of a certificate request.
 * @example
 * ```ts
 * readEnrolment(enrolmentValue(enrolment), "enrolment").key; // => device.key
 * ```
 */
export const readEnrolment: Reader<Enrolment> = (value, field) => {
  const { keyType, publicKey, ...rest } = readEnrolmentFields(value, field);
  const length = keyType === KEY_TYPE.ed25519 ? 32 : 33;
  if (publicKey.length !== length) {
    throw malformed(`${field}.publicKey`, `must have ${length} bytes for key type ${keyType}, not ${publicKey.length}`);
  }
  return { ...rest, key: { type: keyType, bytes: publicKey } };
};

const readFields = map({
  kind: entry(KEY.kind, oneOf(REQUEST_KIND.enrol, REQUEST_KIND.renew)),
  index: entry(KEY.index, uint()),
  period: entry(KEY.period, uint()),
  k: entry(KEY.k, uint(U32)),
  notBefore: entry(KEY.notBefore, uint()),
  expires: entry(KEY.expires, uint()),
  scope: entry(KEY.scope, text("a scope `geo:` or `grp:`", isScope)),
  key: entry(KEY.key, readCoseKey),
  algorithm: entry(KEY.algorithm, oneOf(COSE_ALG.bls, COSE_ALG.eddsa)),
  channelBinding: entry(KEY.channelBinding, bytes(32)),
  enrolment: optional(KEY.enrolment, readEnrolment),
  certificate: optional(KEY.certificate, bytes(1, MAXIMUM_CERTIFICATE_LENGTH)),
  joinMethod: optional(KEY.joinMethod, oneOf(...Object.values(JOIN_METHOD))),
  csr: optional(KEY.csr, bytes(1, MAXIMUM_CSR_LENGTH)),
  keyProof: optional(KEY.keyProof, bytes(PROOF_LENGTH)),
  x509Names: optional(
    KEY.x509Names,
    list(
      text("a DNS name in lower case, or an IP address", (name) => isDnsName(name) || isAddressText(name)),
      0,
      MAXIMUM_REQUESTED_NAMES,
    ),
  ),
  commonName: optional(KEY.commonName, text("a common name", isCommonName)),
  ticket: optional(
    KEY.ticket,
    text("32 hexadecimal digits", (ticket) => /^[0-9a-f]{32}$/.test(ticket)),
  ),
  profileHash: optional(KEY.profileHash, bytes(32)),
  requestProof: optional(KEY.requestProof, bytes(PROOF_LENGTH)),
  attestation: optional(KEY.attestation, bytes(1, MAXIMUM_RECORD_LENGTH)),
});

const readRequest: Reader<IssuanceRequest> = (value, field) => {
  const { kind, enrolment, certificate, joinMethod, commonName, profileHash, requestProof, ticket, ...others } =
    readFields(value, field);
  const rest = {
    ...others,
    ...(commonName !== undefined && { commonName }),
    ...(profileHash && { profileHash }),
    ...(requestProof && { requestProof }),
  };
  if (rest.notBefore >= rest.expires) {
    throw malformed(`${field}.expires`, `${when(rest.expires)} is not after notBefore, ${when(rest.notBefore)}`);
  }
  if (kind === REQUEST_KIND.enrol && enrolment !== undefined && joinMethod !== undefined && certificate === undefined) {
    return { kind, ...rest, enrolment, joinMethod, ...(ticket !== undefined && { ticket }) };
  }
  if (kind === REQUEST_KIND.renew && certificate !== undefined && (enrolment ?? joinMethod ?? ticket) === undefined) {
    return { kind, ...rest, certificate };
  }
  throw malformed(field, "an enrolment needs keys 11 and 13 without 12, a renewal key 12 without 11 and 13");
};

/**
 * Converts the enrolment fields of a certificate request to a CBOR array.
 * @example
 * ```ts
 * enrolmentValue(enrolment)[0]; // => enrolment.fleetId
 * ```
 */
export function enrolmentValue({ key, ...enrolment }: Enrolment): CborValue {
  const { fleetId, batch, root, base, count, salt, deviceClass, path } = enrolment;
  return [fleetId, batch, root, base, count, salt, key.type, key.bytes, deviceClass, path];
}

/**
 * Encodes the part of a certificate request that the device signs.
 * @example
 * ```ts
 * decodeCbor(encodeRequestPayload(request), "request").get(2); // => request.index
 * ```
 */
export function encodeRequestPayload(request: IssuanceRequest): Uint8Array {
  const { kind, index, period, k, notBefore, expires, scope, key, algorithm, channelBinding, csr, keyProof } = request;
  const { x509Names, attestation } = request;
  const fields: [number, CborValue | undefined][] = [
    [KEY.kind, kind],
    [KEY.index, index],
    [KEY.period, period],
    [KEY.k, k],
    [KEY.notBefore, notBefore],
    [KEY.expires, expires],
    [KEY.scope, scope],
    [KEY.key, coseKey(key)],
    [KEY.algorithm, algorithm],
    [KEY.channelBinding, channelBinding],
    [KEY.enrolment, kind === REQUEST_KIND.enrol ? enrolmentValue(request.enrolment) : undefined],
    [KEY.certificate, kind === REQUEST_KIND.renew ? request.certificate : undefined],
    [KEY.joinMethod, kind === REQUEST_KIND.enrol ? request.joinMethod : undefined],
    [KEY.csr, csr],
    [KEY.keyProof, keyProof],
    [KEY.x509Names, x509Names],
    [KEY.attestation, attestation],
    [KEY.commonName, request.commonName],
    [KEY.ticket, kind === REQUEST_KIND.enrol ? request.ticket : undefined],
    [KEY.profileHash, request.profileHash],
    [KEY.requestProof, request.requestProof],
  ];
  return encodeCbor(new Map(fields.filter((field): field is [number, CborValue] => field[1] !== undefined)));
}

/**
 * Signs a request with the manifest key (enrolment) or the current certificate's key (renewal).
 * @example
 * ```ts
 * const signed = await signRequest(request, device, trust.externalAad);
 * decodeRequest(signed).request.index; // => request.index
 * ```
 */
export function signRequest(
  request: IssuanceRequest,
  signer: { readonly key: DeviceKey; readonly sign: Signer },
  externalAad: Uint8Array,
): Promise<Uint8Array> {
  const kind = { typ: COSE_TYP.issuanceRequest, algorithm: algorithmOf(signer.key) };
  return signObject(kind, externalAad, encodeRequestPayload(request), signer.sign);
}

/**
 * Decodes without verification, which `checkRequest` does. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeRequest(await signRequest(request, device, trust.externalAad)).request.scope; // => "geo:u33"
 * ```
 */
export function decodeRequest(encoded: Uint8Array): SignedRequest {
  const algorithms = [COSE_ALG.eddsa, COSE_ALG.es256];
  const object = decodeSignedObject(encoded, "request", COSE_TYP.issuanceRequest, algorithms, REQUEST_LIMITS);
  return { ...object, request: requestAsSent(object) };
}

/**
 * The 32 bytes that the certified key signs, as a message, to prove its possession. The signature is valid in any
 * request of that device.
 * @example
 * ```ts
 * certifiedKeyProof(meshId, 256, device.key).length; // => 32
 * ```
 */
export function certifiedKeyProof(meshId: Uint8Array, index: number, key: DeviceKey): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.certifiedKey), meshId, toBytes(index, 8), encodeCbor(coseKey(key))));
}

/** Returns the 32 bytes that `requestProof` signs. They cover the payload, with zeros in the place of that proof. */
export function requestProofToSign(meshId: Uint8Array, request: IssuanceRequest): Uint8Array {
  const payload = encodeRequestPayload({ ...request, requestProof: new Uint8Array(PROOF_LENGTH) });
  return sha256(concatBytes(utf8ToBytes(TAG.requestProof), meshId, payload));
}

/** Returns the request that the device has signed. In `signed.request`, signers may have completed its terms. */
export function requestAsSent({ payload }: Pick<SignedRequest, "payload">): IssuanceRequest {
  return readRequest(decodeCbor(payload, "request", REQUEST_LIMITS), "request");
}

/**
 * The requested certificate.
 * @param from mesh and generation, and the device's class: from the manifest entry, or from the certificate to renew
 * @example
 * ```ts
 * requestedCertificate(request, { meshId, generation: 1, deviceClass: 0 }).scope; // => "geo:u33"
 * ```
 */
export function requestedCertificate(
  { index, period, k, notBefore, expires, scope, key }: RequestedFields,
  from: { readonly meshId: Uint8Array; readonly generation: number; readonly deviceClass: number },
): CertificateFields {
  const { meshId, generation, deviceClass } = from;
  const serial = certificateSerial({ meshId, index, period, k });
  return { notBefore, expires, serial, key, scope, generation, index, deviceClass };
}
