/**
 * Decides whether a validator signs a certificate that a device requests in the compact form
 * (docs/protocol/certificates.md, section 3), as one function of the request, the finalised ledger and the connection.
 * Every field of the signed bytes is built here, none is copied from the request.
 */
import { authenticRecord } from "./attestation-record.js";
import { type CertificateFields, certificatePayload, certificateToSign } from "./certificate.js";
import { type RequestMemory, type RequestTrust, checkRequestWithCodes } from "./request-check.js";
import {
  type EnrolRequest,
  type IssuanceRequest,
  REQUEST_KIND,
  type RequestedFields,
  type SignedRequest,
  decodeRequest,
} from "./request.js";
import { encodeSignedObject } from "../../base/encoding/cose.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { meshAuthority } from "./x509/x509-authority.js";
import { type DeviceNaming, expectOwnNames, ownNamesOf } from "./names/device-names.js";
import { checkUncertifiedX509 } from "./uncertified-keys.js";
import { deviceCertificateToSign, splitNames } from "./x509/x509-leaf.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type GroupAlgorithm, JOIN_METHOD } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import {
  type DeviceSerial,
  type IssuanceContext,
  type IssuanceLedger,
  checkAttestation,
  checkEnrolment,
  checkPolicy,
  checkRenewal,
  issuanceContext,
} from "./issuance-rules.js";
import { type KnownScopes, checkChosenScope } from "./foreign-groups.js";
import type { FirstBootProof } from "./first-boot-batch.js";
import { chosenName, expectChosenName } from "./names/common-name.js";
import { expectProfile, requiredProfile } from "./profiles/device-profile.js";

/** The connection of a request. */
export interface RequestChannel {
  /** RFC 9266 `tls-exporter`, 32 bytes. */
  readonly binding: Uint8Array;
  /** The device whose pre-shared key or certificate opened the channel, if any. */
  readonly device: { readonly index: number; readonly by: "pre-shared-key" | "certificate" } | undefined;
  /** Whether the agent supports common names chosen by the registrar. Other agents get an X.509 form only if the device has its default name. */
  readonly takesCommonName?: boolean;
  /** Whether the agent supports profiles. Other agents get an X.509 form only in fleets of the profile `peer`. */
  readonly takesProfile?: boolean;
  /** Whether the agent would lose its X.509 form for good if it had to go on without it. */
  readonly dropsX509?: boolean;
}

/** A first-boot code in an enrolment request. */
export interface PresentedCode {
  readonly ticket: string;
  /** The proof that came with the code, not verified. */
  readonly batch: FirstBootProof;
  /** The request, as the code's key has signed it. */
  readonly request: Uint8Array;
  /** Whether the request lacks `requestProof`, so that a thief of the code may have copied its proof of possession. */
  readonly isUnbound?: boolean;
}

/** A certificate that may be signed. */
export interface ApprovedRequest {
  readonly serial: DeviceSerial;
  readonly algorithm: GroupAlgorithm;
  readonly fields: CertificateFields;
  /** The claims set. */
  readonly payload: Uint8Array;
  /** The bytes to sign. */
  readonly message: Uint8Array;
  /** The TBSCertificate of the X.509 form, if it was requested: the Ed25519 group key signs it too. */
  readonly x509: Uint8Array | undefined;
  /** The code that has to be marked as used before the certificate is signed. */
  readonly code?: PresentedCode;
  /** The certificate that a renewal presents. */
  readonly renewed?: CertificateFields;
  /** The request's attestation record, verified. */
  readonly attestation?: Uint8Array;
}

/** The mesh that certificates are issued for. */
export interface IssuanceTrust extends RequestTrust, KnownScopes {
  /** The CRL distribution point for all X.509 certificates, taken from the newest cross-certificate. */
  readonly crlUrl?: string | undefined;
  /** Whether the root has yet to certify the group keys. See `checkUncertifiedX509`. */
  readonly isUncertified?: boolean;
  /** Returns the data that determines a device's own names. If omitted, devices have none. */
  readonly namingOf?: ((index: number) => DeviceNaming) | undefined;
  /** Returns the time until which a device's registrar lets it renew after its grace, in seconds since 1970. */
  readonly lateRenewalUntil?: ((index: number) => number) | undefined;
}

/**
 * Validates a signed certificate request, and returns the certificate to sign.
 * @param now this validator's clock, seconds since 1970
 * @param memory caches filled by earlier requests
 * @throws Refusal (certificate layer) for invalid bytes or signatures; SwarmkeepError `wrong-channel`, and the errors
 *   of `checkPolicy`, `checkEnrolment`, `checkRenewal`, `checkChosenScope`, `checkAttestation`,
 *   `checkUncertifiedX509` and `expectProfile`
 */
export function judgeIssuance(
  encoded: Uint8Array,
  trust: IssuanceTrust,
  ledger: IssuanceLedger,
  channel: RequestChannel,
  now: number,
  checks: SignatureChecks,
  memory?: RequestMemory,
): ApprovedRequest {
  return judgeDecodedRequest(decodeRequest(encoded), trust, ledger, channel, now, checks, memory);
}

/** Like `judgeIssuance`. The signature has to cover `signed.payload`, and the certificate follows `signed.request`. */
export function judgeDecodedRequest(
  signed: SignedRequest,
  trust: IssuanceTrust,
  ledger: IssuanceLedger,
  channel: RequestChannel,
  now: number,
  checks: SignatureChecks,
  memory?: RequestMemory,
): ApprovedRequest {
  const { request } = signed;
  // Cheap checks come first, so that many invalid requests do not cost signature checks.
  if (!equalBytes(request.channelBinding, channel.binding)) {
    throw refused(
      "wrong-channel",
      "the request was made for another connection",
      "Sign the tls-exporter value of the connection that the request is sent on.",
    );
  }
  const context = issuanceContext({ ...request, isX509: request.x509Names !== undefined }, ledger, now);
  checkPolicy(context);
  if (channel.device !== undefined && channel.device.index !== request.index) {
    throw refused(
      "wrong-channel",
      `the request of device ${request.index} arrived on the channel of device ${channel.device.index}`,
      "Open a connection with this device's own pre-shared key or certificate.",
    );
  }
  if (request.kind === REQUEST_KIND.enrol) checkJoining(request, context, channel);

  const { certificate, renewed } = checkRequestWithCodes(signed, trust, checks, memory);
  if (isUnboundJoin(request)) expectSerialLeft(request.k, context.device.policy.quota);
  if (renewed !== undefined) checkRenewal(renewed, context, trust.lateRenewalUntil?.(request.index));
  // `checkRequestWithCodes` has compared the scope with that of a first-boot code. Retired keys prove no scope.
  const isProven =
    request.kind === REQUEST_KIND.enrol
      ? request.ticket !== undefined
      : renewed?.generation === trust.generation && renewed.scope === request.scope;
  if (!isProven) checkChosenScope(context, trust);
  const { x509Names, attestation } = request;
  if (attestation !== undefined)
    checkAttestation(authenticRecord(attestation, trust, now, checks.bls), context, trust.generation);
  if (x509Names !== undefined && trust.isUncertified === true) checkUncertifiedX509(renewed, channel, trust, now);
  const x509 = x509Names && x509ToSign(request, certificate, trust, channel);
  const payload = certificatePayload(certificate);
  return {
    serial: { index: request.index, period: request.period, k: request.k },
    algorithm: request.algorithm,
    fields: certificate,
    ...(request.kind === REQUEST_KIND.enrol &&
      request.ticket !== undefined && {
        code: {
          ticket: request.ticket,
          batch: request.enrolment,
          request: encodeSignedObject(signed),
          isUnbound: isUnboundJoin(request),
        },
      }),
    ...(renewed !== undefined && { renewed }),
    ...(attestation !== undefined && { attestation }),
    payload,
    message: certificateToSign(request.algorithm, trust.externalAad, payload),
    x509,
  };
}

function isUnboundJoin(request: IssuanceRequest): boolean {
  return request.kind === REQUEST_KIND.enrol && request.ticket !== undefined && request.requestProof === undefined;
}

/** Keeps a period's last serial from a join whose proof may be a copy, so that the device can still renew. */
function expectSerialLeft(k: number, quota: number): void {
  if (k === 0 || k + 1 < quota) return;
  throw refused(
    "quota-exceeded",
    `the last of a period's ${quota} certificates is not given for a code without a proof of this request (key 21)`,
    "Update the agent to Swarmkeep 0.8.0 or later, or wait for the fleet's next period.",
    { quota, k },
  );
}

/** Checks the names and the profile that an agent requests, and returns the TBSCertificate. */
function x509ToSign(
  request: RequestedFields,
  certificate: CertificateFields,
  trust: IssuanceTrust,
  channel: RequestChannel,
): Uint8Array {
  const { index, notBefore, expires, commonName, x509Names = [] } = request;
  const naming = trust.namingOf?.(index);
  const required = requiredProfile(naming?.profile, notBefore);
  expectProfile(request, required, channel.takesProfile === true);
  expectChosenName(request, chosenName(naming, notBefore), channel.takesCommonName === true);
  const { requested, ownNames } = splitNames(x509Names);
  if (ownNames.length > 0) expectOwnNames(ownNames, expires, ownNamesOf(index, naming));
  const fields = { ...certificate, ownNames, commonName };
  return deviceCertificateToSign(fields, requested, meshAuthority(trust), required.profile);
}

/** Checks the join method and its requirements. @throws SwarmkeepError `unknown-device` or `join-method` */
function checkJoining(
  { enrolment, joinMethod, csr, requestProof }: EnrolRequest,
  context: IssuanceContext,
  channel: RequestChannel,
): void {
  checkEnrolment(enrolment, joinMethod, context);
  // A PKCS#10 request only proves possession here, which `requestProof` does too.
  if (joinMethod === JOIN_METHOD.csr && (csr ?? requestProof) === undefined) {
    throw refused("join-method", "this join method requires a certificate request", "Add the PKCS#10 request.");
  }
  const byPreSharedKey = joinMethod === JOIN_METHOD.preSharedKey;
  if (byPreSharedKey && channel.device?.by !== "pre-shared-key") {
    throw refused(
      "join-method",
      "a join by pre-shared key requires a channel opened with it",
      "Open the TLS connection with the pre-shared key.",
    );
  }
}
