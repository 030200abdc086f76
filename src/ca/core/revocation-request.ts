/**
 * A device's request for its own revocation (docs/protocol/certificates.md, section 4), for example after it was sold,
 * lost or tampered with. It is signed by the certified key and contains the certificate, or by the manifest key with
 * its manifest proof.
 */
import { COSE_ALG, COSE_TYP, type DeviceAlgorithm } from "../../base/statements/cose.js";
import {
  MAXIMUM_CERTIFICATE_LENGTH,
  type CertificateTrust,
  checkCertificateSignature,
  decodeCertificate,
} from "./certificate.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type SignedObject, type Signer, decodeSignedObject, signObject } from "../../base/encoding/cose.js";
import { type DeviceKey, algorithmOf, isSignedByDevice } from "../../base/encoding/cose-key.js";
import { checkManifest } from "./manifest.js";
import { type Reader, bytes, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type Enrolment, REQUEST_LIMITS, enrolmentValue, readEnrolment } from "./request.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { type RevocationReasonName, revocationReason } from "../../base/statements/revocation-reason.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { keysOfCertificate } from "../../committee/core/succession.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

export interface DeviceRevocation {
  /** The device's index in the mesh. */
  readonly index: number;
  /** CRLReason (`REVOCATION_REASON`). */
  readonly reason: number;
  /** Expiry of the committee's signature, seconds since 1970. */
  readonly expiry: number;
  /** RFC 9266 `tls-exporter` of the connection, 32 bytes. */
  readonly channelBinding: Uint8Array;
  /** Identifies the signing key: the certificate, or the position in the manifest. */
  readonly subject: Uint8Array | Enrolment;
}

const readSubject: Reader<Uint8Array | Enrolment> = (value, field) =>
  value instanceof Uint8Array ? bytes(1, MAXIMUM_CERTIFICATE_LENGTH)(value, field) : readEnrolment(value, field);

const readRevocation = tuple<DeviceRevocation>({
  index: uint(),
  reason: uint(0xff),
  expiry: uint(),
  channelBinding: bytes(32),
  subject: readSubject,
});

/**
 * Signs a revocation request with a device's key.
 * @example
 * ```ts
 * const { index } = fields;
 * const terms = { index, expiry: now + 600, channelBinding: new Uint8Array(32), subject: certificate };
 * const signed = await signDeviceRevocation({ ...terms, reason: "superseded" }, device, trust.externalAad);
 * verifyDeviceRevocation(signed, trust, checks).reason; // => REVOCATION_REASON.superseded
 * ```
 */
export function signDeviceRevocation(
  {
    index,
    reason,
    expiry,
    channelBinding,
    subject,
  }: Omit<DeviceRevocation, "reason"> & { readonly reason: RevocationReasonName | number },
  signer: { readonly key: DeviceKey; readonly sign: Signer },
  externalAad: Uint8Array,
): Promise<Uint8Array> {
  const subjectValue: CborValue = subject instanceof Uint8Array ? subject : enrolmentValue(subject);
  const code = typeof reason === "number" ? reason : revocationReason(reason);
  const payload = encodeCbor([index, code, expiry, channelBinding, subjectValue]);
  return signObject(
    { typ: COSE_TYP.revocationRequest, algorithm: algorithmOf(signer.key) },
    externalAad,
    payload,
    signer.sign,
  );
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * const { index } = fields;
 * const revocation = { index, reason: 1, expiry: now + 600, channelBinding: new Uint8Array(32), subject: certificate };
 * decodeDeviceRevocation(await signDeviceRevocation(revocation, device, trust.externalAad)).revocation.reason; // => 1
 * ```
 */
export function decodeDeviceRevocation(
  encoded: Uint8Array,
): SignedObject<DeviceAlgorithm> & { readonly revocation: DeviceRevocation } {
  const algorithms = [COSE_ALG.eddsa, COSE_ALG.es256];
  const name = "revocation";
  const object = decodeSignedObject(encoded, name, COSE_TYP.revocationRequest, algorithms, REQUEST_LIMITS);
  return { ...object, revocation: readRevocation(decodeCbor(object.payload, name, REQUEST_LIMITS), name) };
}

/**
 * Verifies that the request comes from the device itself. The caller has to check the channel binding, that a manifest
 * proof belongs to a batch on the ledger, and that expiry and reason are acceptable. Expired certificates are accepted.
 * @param now decides whether the previous group keys still count: seconds since 1970, undefined for the system's time,
 * or `"unknown"` if `trust` contains those keys only while they do
 * @throws Refusal
 * @example
 * ```ts
 * const { index } = fields;
 * const revocation = { index, reason: 1, expiry: now + 600, channelBinding: new Uint8Array(32), subject: certificate };
 * verifyDeviceRevocation(await signDeviceRevocation(revocation, device, trust.externalAad), trust, checks).reason; // => 1
 * ```
 */
export function verifyDeviceRevocation(
  encoded: Uint8Array,
  trust: CertificateTrust,
  checks: SignatureChecks,
  now?: VerifierTime,
): DeviceRevocation {
  const signed = decodeDeviceRevocation(encoded);
  const { revocation } = signed;
  const signer = keyOf(revocation, trust, checks, verifierTime(now));
  if (!isSignedByDevice(signed, signer, trust.externalAad, checks.device)) {
    throw new Refusal("bad-signature", "the revocation request is not signed by the device to revoke");
  }
  return revocation;
}

/**
 * Checks that the certificate in a request could still be renewed. A revocation is permanent, so a key that the device
 * gave up long ago must not be able to request one.
 * @throws SwarmkeepError `grace-over`
 */
export function expectWithinGrace(certificate: Uint8Array, graceSeconds: number, now: number): void {
  const { expires } = decodeCertificate(certificate);
  if (now < expires + graceSeconds) return;
  throw refused(
    "grace-over",
    `the certificate expired at ${when(expires)}, more than ${graceSeconds} s ago, and can no longer revoke its device`,
    "Enrol again and repeat the request, or ask the registrar to run `swarmkeep revoke --device DEVICE`.",
    { expired: expires, grace: graceSeconds },
  );
}

function keyOf(
  { index, subject }: DeviceRevocation,
  trust: CertificateTrust,
  checks: SignatureChecks,
  now: VerifierTime,
): DeviceKey {
  if (!(subject instanceof Uint8Array)) {
    checkManifest({ ...subject, index }, subject);
    return subject.key;
  }
  const certificate = decodeCertificate(subject);
  if (certificate.index !== index) {
    throw new Refusal("not-listed", `the certificate of device ${certificate.index} cannot revoke device ${index}`);
  }
  const keys = keysOfCertificate(certificate, trust, now);
  checkCertificateSignature(certificate, { ...trust, keys }, checks);
  return certificate.key;
}
