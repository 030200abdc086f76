/**
 * Certificate requests (PKCS#10, RFC 2986), which prove possession of the key. The
 * requested names are read in `csr-names.ts`.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { DER, DerReader, derOid, readSequence } from "../../../base/encoding/der.js";
import { readCertifiedKey } from "../../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { type RequestSignature, isRequestSigned, readRequestSignature } from "./csr-signature.js";

/** Maximum length of a request in bytes. */
export const MAXIMUM_CSR_LENGTH = 4_096;

/** Labels of requests in PEM: the first is that of RFC 7468, the second is written by older software. */
export const REQUEST_LABELS: readonly string[] = ["CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"];

export interface CertificateRequest extends RequestSignature {
  readonly key: CertifiedKey;
  /** The Name, DER. Ignored by Swarmkeep. */
  readonly subject: Uint8Array;
  /** CertificationRequestInfo, DER: the signed data. */
  readonly signed: Uint8Array;
  /** Value sets of its attributes, DER without the set's header, by the hex of their DER object identifier. */
  readonly attributes: ReadonlyMap<string, Uint8Array>;
}

/** The attribute with requested extensions (RFC 2985, section 5.4.2). */
export const EXTENSION_REQUEST: Uint8Array = derOid("1.2.840.113549.1.9.14");

/**
 * Decodes without verification. @throws Refusal `malformed`, or `wrong-kind` for an unsupported key
 * @example
 * ```ts
 * decodeCertificateRequest(csr).key; // => device.key
 * ```
 */
export function decodeCertificateRequest(encoded: Uint8Array, maximumLength = MAXIMUM_CSR_LENGTH): CertificateRequest {
  if (encoded.length > maximumLength) {
    throw malformed("csr", `has ${encoded.length} bytes, above the limit of ${maximumLength}`);
  }
  const request = readSequence(encoded, "csr", "request");
  const signed = request.whole(DER.sequence);
  const info = new DerReader(signed, "csr").enter(DER.sequence, "info");
  if (info.integer(1)[0] !== 0) throw info.problem("has a version that is not 1 (0 in the encoding)");
  const subject = info.whole(DER.sequence);
  const key = readCertifiedKey(info);
  // RFC 2986 requires the attributes field even if it is empty, but requests of embedded devices lack it.
  const attributes = info.done
    ? new Map<string, Uint8Array>()
    : readAttributes(info.enter(DER.context(0), "attributes"));
  info.end();
  const signature = readRequestSignature(key, request);
  request.end();
  return { key, subject, signed, ...signature, attributes };
}

function readAttributes(list: DerReader): Map<string, Uint8Array> {
  const found = new Map<string, Uint8Array>();
  while (!list.done) {
    const attribute = list.enter(DER.sequence, "attribute");
    const oid = bytesToHex(attribute.whole(DER.oid));
    if (found.has(oid)) throw attribute.problem("appears twice");
    found.set(oid, attribute.content(DER.set));
    attribute.end();
  }
  return found;
}

/**
 * Decodes a request and verifies its signature. @throws Refusal `malformed`, `wrong-kind` or `bad-signature`
 * @example
 * ```ts
 * verifyCertificateRequest(csr, checks.device).key; // => device.key
 * ```
 */
export function verifyCertificateRequest(
  encoded: Uint8Array,
  signatures: DeviceSignatures,
  maximumLength = MAXIMUM_CSR_LENGTH,
): CertificateRequest {
  const request = decodeCertificateRequest(encoded, maximumLength);
  if (!isRequestSigned(request.key, request.signed, request, signatures)) {
    throw new Refusal("bad-signature", "the certificate request is not signed by its own key", {
      advice: "Sign the request with the private key of its public key.",
    });
  }
  return request;
}
