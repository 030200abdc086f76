/**
 * Attributes by which a certificate request authenticates the device (docs/protocol/est.md, section 2): the position
 * of its key in the manifest, or a signature of the current certificate's key over a new one. They are part of the data
 * signed by the request's key, so any EST client can transport them, and no validator can reuse them for another key.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../base/crypto/bytes.js";
import { isScope } from "../../../base/statements/scope.js";
import { TAG } from "../../../base/statements/tags.js";
import { X509_OID } from "../../../base/statements/x509.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import type { Signer } from "../../../base/encoding/cose.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { DER, DerReader, der, derInteger, derOid, derSequence } from "../../../base/encoding/der.js";
import { type CertificateRequest, EXTENSION_REQUEST } from "./pkcs10.js";
import { signatureAlgorithm, signatureBits, subjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import { text, tuple, uint } from "../../../base/encoding/reader.js";
import { type Enrolment, enrolmentValue, readEnrolment } from "../request.js";
import { distinguishedName } from "../../../base/encoding/x509/x509.js";
import { subjectAltName } from "../../../base/encoding/x509/x509-extensions.js";

const ENROLMENT = derOid(X509_OID.enrolment);
const RENEWAL = derOid(X509_OID.renewal);
const LIMITS: CborLimits = { maximumLength: 4_096, maximumDepth: 3 };

/** Position of the request's key in the manifest, and the requested scope. */
export interface CsrEnrolment {
  readonly index: number;
  readonly scope: string;
  readonly enrolment: Enrolment;
}

const readCsrEnrolment = tuple<CsrEnrolment>({
  index: uint(),
  scope: text("a scope `geo:` or `grp:`", isScope),
  enrolment: readEnrolment,
});

/** An attribute (RFC 2986, section 4.1) with one OCTET STRING. */
function attribute(oid: Uint8Array, content: Uint8Array): Uint8Array {
  return derSequence(oid, der(DER.set, der(DER.octetString, content)));
}

function contentOf({ attributes }: CertificateRequest, oid: Uint8Array, field: string): Uint8Array | undefined {
  const set = attributes.get(bytesToHex(oid));
  if (set === undefined) return undefined;
  const values = new DerReader(set, field);
  const content = values.content(DER.octetString);
  values.end();
  return content;
}

/**
 * Encodes a device's enrolment data as a CSR attribute.
 * @example
 * ```ts
 * const attributes = [enrolmentAttribute({ index: 256, scope: "geo:u33", enrolment })];
 * const request = await makeCertificateRequest({ commonName: "lamp", key: device.key, attributes }, device.sign);
 * enrolmentOf(decodeCertificateRequest(request)).index; // => 256
 * ```
 */
export function enrolmentAttribute({ index, scope, enrolment }: CsrEnrolment): Uint8Array {
  return attribute(ENROLMENT, encodeCbor([index, scope, enrolmentValue(enrolment)]));
}

/**
 * Returns the enrolment data in a CSR, or undefined if that attribute is absent.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * enrolmentOf(decodeCertificateRequest(csr)); // => undefined
 * ```
 */
export function enrolmentOf(request: CertificateRequest): CsrEnrolment | undefined {
  const field = "csr.enrolment";
  const content = contentOf(request, ENROLMENT, field);
  return content === undefined ? undefined : readCsrEnrolment(decodeCbor(content, field, LIMITS), field);
}

/**
 * Encodes the CSR attribute by which the current key authorises a new one.
 * @param signature of the current certificate's key over `renewedKeyProof`, 64 bytes
 * @example
 * ```ts
 * const attributes = [renewalAttribute(new Uint8Array(64))];
 * const request = await makeCertificateRequest({ commonName: "lamp", key: device.key, attributes }, device.sign);
 * renewalProofOf(decodeCertificateRequest(request)).length; // => 64
 * ```
 */
export function renewalAttribute(signature: Uint8Array): Uint8Array {
  return attribute(RENEWAL, signature);
}

/**
 * The old key's signature over the new one, 64 bytes. @throws Refusal `malformed`
 * @example
 * ```ts
 * renewalProofOf(decodeCertificateRequest(csr)); // => undefined
 * ```
 */
export function renewalProofOf(request: CertificateRequest): Uint8Array | undefined {
  return contentOf(request, RENEWAL, "csr.renewal");
}

/**
 * The 32 bytes that the current certificate's key signs, as a message, to have another key certified.
 * @param serial of the current certificate, so that the proof is not valid for a later one
 * @example
 * ```ts
 * const { index, serial } = decodeCertificate(certificate);
 * const toSign = renewedKeyProof(meshId, index, serial, device.key);
 * toSign.length; // => 32
 * ```
 */
export function renewedKeyProof(meshId: Uint8Array, index: number, serial: Uint8Array, key: CertifiedKey): Uint8Array {
  const tag = utf8ToBytes(TAG.renewedKey);
  return sha256(concatBytes(tag, meshId, toBytes(index, 8), serial, subjectPublicKeyInfo(key)));
}

export interface CertificateRequestFields {
  readonly commonName: string;
  readonly key: DeviceKey;
  /** Requested DNS names. */
  readonly names?: readonly string[];
  /** DER, created by the functions above. */
  readonly attributes?: readonly Uint8Array[];
}

/**
 * Creates a certificate request (PKCS#10), DER. @param sign with the key: Ed25519, or ECDSA with SHA-256 as r | s
 * @example
 * ```ts
 * const request = await makeCertificateRequest({ commonName: "lamp", key: device.key }, device.sign);
 * verifyCertificateRequest(request, checks.device).key; // => device.key
 * ```
 */
export async function makeCertificateRequest(fields: CertificateRequestFields, sign: Signer): Promise<Uint8Array> {
  const { commonName, key, names = [], attributes = [] } = fields;
  const wanted = derSequence(subjectAltName({ dns: names, ip: [], uri: [] }));
  const info = derSequence(
    derInteger(Uint8Array.of(0)),
    distinguishedName(commonName),
    subjectPublicKeyInfo(key),
    der(
      DER.context(0),
      ...(names.length === 0 ? [] : [derSequence(EXTENSION_REQUEST, der(DER.set, wanted))]),
      ...attributes,
    ),
  );
  return derSequence(info, signatureAlgorithm(key.type), signatureBits(key.type, await sign(info)));
}
