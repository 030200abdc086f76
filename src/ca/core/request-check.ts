/**
 * Checks of an issuance request that do not need the ledger: its signature, and whether the signer is the requesting
 * device.
 */
import {
  type CertificateFields,
  type CertificateTrust,
  checkCertificateSignature,
  certificateToSign,
  decodeCertificate,
} from "./certificate.js";
import { type FindCode, expectCode } from "./first-boot.js";
import { type DeviceKey, isSignedByDevice, verifyByDevice } from "../../base/encoding/cose-key.js";
import { checkManifest } from "./manifest.js";
import type { ManifestNodes } from "./manifest-nodes.js";
import { verifyCertificateRequest } from "./x509/pkcs10.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import {
  type IssuanceRequest,
  REQUEST_KIND,
  type SignedRequest,
  certifiedKeyProof,
  requestAsSent,
  requestProofToSign,
  requestedCertificate,
} from "./request.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { type RenewalTrust, toRenew } from "./renewed-certificate.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

export interface RequestTrust extends CertificateTrust, RenewalTrust {
  readonly meshId: Uint8Array;
  /** Looks up first-boot codes. If omitted, all codes are rejected. */
  readonly findCode?: FindCode | undefined;
}

/** Results of a successful check. */
export interface CheckedRequest {
  /** The requested certificate, still to be checked against the ledger: policy, revocation, period, quota. */
  readonly certificate: CertificateFields;
  /** The key that signed the request. */
  readonly signer: DeviceKey;
  /** The certificate to renew, which may have expired within the fleet's grace; undefined for an enrolment. */
  readonly renewed: CertificateFields | undefined;
}

/** Caches for callers that check many requests. Results are the same without them. */
export interface RequestMemory {
  /** Nodes of manifests. */
  readonly nodes?: ManifestNodes;
  /** Whether the caller itself signed this certificate, so that its signature need not be verified. */
  hasSigned?(index: number, message: Uint8Array): boolean;
}

/**
 * Checks everything that follows from the request itself and the mesh's keys. The caller has to check the batch, policy
 * and times against the ledger, revocation, and the channel binding.
 * @param now decides whether the previous group keys still count: seconds since 1970, undefined for the system's time,
 * or `"unknown"` if `trust` contains those keys only while they do
 * @throws Refusal `bad-signature`, `not-listed`, `generation-old`, `generation-unknown`, `malformed` or `wrong-kind`
 * @example
 * ```ts
 * const signed = decodeRequest(await signRequest(request, device, trust.externalAad));
 * checkRequest(signed, trust, checks).certificate.index; // => request.index
 * ```
 */
export function checkRequest(
  signed: SignedRequest,
  trust: CertificateTrust & { readonly meshId: Uint8Array },
  checks: SignatureChecks,
  memory?: RequestMemory,
  now?: VerifierTime,
): CheckedRequest {
  return checkRequestWithCodes(signed, trust, checks, memory, verifierTime(now));
}

/** The validator's variant of `checkRequest`, which also accepts first-boot codes. Its `trust` drops retired keys. */
export function checkRequestWithCodes(
  signed: SignedRequest,
  trust: RequestTrust,
  checks: SignatureChecks,
  memory?: RequestMemory,
  now: VerifierTime = "unknown",
): CheckedRequest {
  const { request } = signed;
  const { signer, deviceClass, renewed } = checkSubject(request, trust, checks, memory, now);
  if (!isSignedByDevice(signed, signer, trust.externalAad, checks.device)) {
    const expected = renewed === undefined ? "manifest key" : "renewed certificate's key";
    throw new Refusal("bad-signature", `the request is not signed by the ${expected} for this mesh`);
  }
  checkCertifiedKey(signed, signer, trust.meshId, checks);
  const { meshId, generation } = trust;
  return { certificate: requestedCertificate(request, { meshId, generation, deviceClass }), signer, renewed };
}

/** Determines the required signer: the listed device, or the holder of the certificate to renew. */
function checkSubject(
  request: IssuanceRequest,
  trust: RequestTrust,
  checks: SignatureChecks,
  memory: RequestMemory | undefined,
  now: VerifierTime,
): { signer: DeviceKey; deviceClass: number; renewed: CertificateFields | undefined } {
  if (request.kind === REQUEST_KIND.enrol) {
    const { enrolment, index } = request;
    if (request.ticket !== undefined) expectCode(request, trust.findCode);
    else checkManifest({ ...enrolment, index }, enrolment, memory?.nodes);
    return { signer: enrolment.key, deviceClass: enrolment.deviceClass, renewed: undefined };
  }
  const { keys, renewed } = toRenew(decodeCertificate(request.certificate), trust, now);
  if (renewed.index !== request.index) {
    throw new Refusal(
      "not-listed",
      `the request of device ${request.index} contains the certificate of device ${renewed.index}`,
    );
  }
  const message = certificateToSign(renewed.algorithm, trust.externalAad, renewed.payload);
  if (memory?.hasSigned?.(renewed.index, message) !== true)
    checkCertificateSignature(renewed, { ...trust, keys }, checks);
  return { signer: renewed.key, deviceClass: renewed.deviceClass, renewed };
}

/**
 * A certified key that did not sign the request needs its own proof; otherwise a device could have another party's key
 * certified as its own. A CSR names no device, so anyone who has a copy of one can use it as that proof. Key
 * 15 names the device, and only key 21 names the request.
 */
function checkCertifiedKey(
  signed: SignedRequest,
  signer: DeviceKey,
  meshId: Uint8Array,
  checks: SignatureChecks,
): void {
  const { key, index, csr, keyProof, requestProof } = signed.request;
  if (csr !== undefined && !isSameKey(verifyCertificateRequest(csr, checks.device).key, key)) {
    throw malformed("request.csr", "does not contain the key to certify");
  }
  if (keyProof && !verifyByDevice(key, certifiedKeyProof(meshId, index, key), keyProof, checks.device)) {
    throw new Refusal("bad-signature", "the proof of the certified key (key 15) is not a valid signature");
  }
  if (
    requestProof &&
    !verifyByDevice(key, requestProofToSign(meshId, requestAsSent(signed)), requestProof, checks.device)
  ) {
    throw new Refusal("bad-signature", "the certified key has not signed this request (key 21)");
  }
  if ((csr ?? keyProof ?? requestProof) === undefined && !isSameKey(key, signer)) {
    throw malformed(
      "request",
      "needs a proof of the key to certify (key 14, 15 or 21), since another key signs the request",
    );
  }
}
