/**
 * Proofs of identity in a certificate request of an EST client (docs/protocol.md, section 14.2): each determines the
 * device, its scope and class.
 */
import { verifyByDevice } from "../../../base/encoding/cose-key.js";
import { enrolmentOf, renewalProofOf, renewedKeyProof } from "../x509/csr-proofs.js";
import { checkManifest } from "../manifest.js";
import type { ManifestNodes } from "../manifest-nodes.js";
import type { CertificateRequest } from "../x509/pkcs10.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { isSameKey } from "../../../base/encoding/same-key.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { keysOf } from "../../../committee/core/succession.js";
import { checkSignedBySwarm } from "../x509/x509-authority.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../x509/x509-leaf.js";
import { meshLabel } from "../../../base/encoding/x509/x509-names.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { JOIN_METHOD } from "../../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { type EnrolmentCode, hashOfKey } from "./enrolment-codes.js";
import type { DeviceNaming } from "../names/device-names.js";
import { type ProvenHandshake, verifyHandshake } from "./handshake-proof.js";
import type { HostNames } from "./host-names.js";
import {
  type IssuanceContext,
  type IssuanceLedger,
  checkEnrolment,
  checkJoinMethod,
  checkRenewal,
  expectDevice,
  issuanceContext,
} from "../issuance-rules.js";
import type { IssuanceTrust } from "../issuance.js";
import type { EstProof, EstRequest } from "./est-request.js";

/** Data of a member for checking a request. */
export interface EstRules<Code extends EnrolmentCode> {
  readonly trust: IssuanceTrust;
  readonly ledger: IssuanceLedger;
  /** This member's clock, seconds since 1970. */
  readonly now: number;
  readonly signatures: DeviceSignatures;
  /** Returns the valid code of a device with these characters. */
  readonly findCode: (index: number, characters: string) => Code | undefined;
  /** Returns the fleet's rule for names that a device cannot have. Called only if there are any. */
  readonly hostNamesOf: (fleetId: number) => HostNames;
  /** Returns the inputs of a device's own names and serial number; without it, devices have none. */
  readonly namingOf?: (index: number) => DeviceNaming;
  readonly nodes?: ManifestNodes;
  /** SubjectPublicKeyInfo of the TLS key of the member that the client has contacted; without it, no handshake is a proof. */
  readonly serverKey?: Uint8Array;
}

/** The requesting device, with the data that follows from its proof. */
export interface Subject<Code> {
  readonly context: IssuanceContext;
  readonly deviceClass: number;
  /** Its current names, used if the request contains none. */
  readonly names: readonly string[];
  readonly code: Code | undefined;
  /** Set if only the handshake connects the new key with the current one. */
  readonly handshake?: ProvenHandshake;
}

/**
 * Returns the proofs of a request separately, in the order in which they are tried. Certificates of other issuers, such
 * as a factory's, are ignored.
 */
export function proofsOf({ certificate, handshake, code }: EstProof, meshId: Uint8Array): readonly EstProof[] {
  const isOwn = certificate !== undefined && isOfMesh(certificate, meshId);
  // The last one is the request itself, whose key may be in a manifest.
  return [...(isOwn ? [{ certificate, handshake }] : []), ...(code === undefined ? [] : [{ code }]), {}];
}

/** A decoding builds the certificate again, and one request needs it several times. */
const presented = new WeakMap<Uint8Array, DeviceCertificate>();

/** Decodes the certificate in a request, whose bytes must not change afterwards. @throws Refusal */
export function presentedCertificate(encoded: Uint8Array): DeviceCertificate {
  const certificate = presented.get(encoded) ?? decodeDeviceCertificate(encoded);
  presented.set(encoded, certificate);
  return certificate;
}

/** Returns whether a certificate names a device of this mesh as its subject. */
function isOfMesh(certificate: Uint8Array, meshId: Uint8Array): boolean {
  try {
    return presentedCertificate(certificate).authority.label === meshLabel(meshId);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

/**
 * Determines the device by the one proof in its request.
 * @throws SwarmkeepError `no-proof`, `wrong-code`, `wrong-key` and codes of `judgeIssuance`; Refusal
 */
export function subjectOf<Code extends EnrolmentCode>(
  request: EstRequest,
  csr: CertificateRequest,
  rules: EstRules<Code>,
): Subject<Code> {
  const { certificate, code, period, k, notBefore } = request;
  const contextOf: ContextOf = ({ index, scope }) =>
    issuanceContext({ index, scope, key: csr.key, period, k, notBefore, isX509: true }, rules.ledger, rules.now);
  if (certificate !== undefined) return byCertificate(certificate, request.handshake, csr, rules, contextOf);
  if (code !== undefined) return byCode(code, csr, rules, contextOf);
  return byManifest(csr, rules, contextOf);
}

/** Returns the context of the request for the device that a proof has determined. */
type ContextOf = (device: { readonly index: number; readonly scope: string }) => IssuanceContext;

/**
 * Returns the content of a device certificate signed by the swarm, of a valid generation, also if it has expired.
 * @throws Refusal
 */
export function signedCertificate(
  encoded: Uint8Array,
  trust: IssuanceTrust,
  now: number,
  signatures: DeviceSignatures,
): DeviceCertificate {
  const certificate = presentedCertificate(encoded);
  const { authority, generation, x509 } = certificate;
  if (authority.label !== meshLabel(trust.meshId)) {
    throw new Refusal("wrong-mesh", `the certificate belongs to mesh ${authority.label}`, {
      field: "certificate.issuer",
    });
  }
  checkSignedBySwarm(x509, keysOf(generation, trust, now).ed25519, signatures, "certificate");
  return certificate;
}

/** Renewal: the request is for the current certificate's key, signed by it, or sent after a handshake with it. */
function byCertificate<Code extends EnrolmentCode>(
  encoded: Uint8Array,
  handshake: Uint8Array | undefined,
  csr: CertificateRequest,
  { trust, now, signatures, serverKey }: EstRules<Code>,
  contextOf: ContextOf,
): Subject<Code> {
  const current = signedCertificate(encoded, trust, now, signatures);
  const { index, deviceClass, serial } = current;
  const agreed = renewalProofOf(csr);
  const proof = renewedKeyProof(trust.meshId, index, serial, csr.key);
  const isBound =
    isSameKey(csr.key, current.key) || (agreed !== undefined && verifyByDevice(current.key, proof, agreed, signatures));
  let proven: ProvenHandshake | undefined;
  if (!isBound) {
    if (agreed !== undefined || handshake === undefined || serverKey === undefined) throw unsignedKey();
    proven = verifyHandshake(handshake, current.key, { serverKey, trust, now, signatures });
  }
  const context = contextOf(current);
  // A registrar that leaves out this join method keeps its devices from trusting one validator with a key.
  if (proven !== undefined) checkJoinMethod(JOIN_METHOD.csr, context);
  checkRenewal(current, context);
  // The first two names are standard for every device; the others were requested once, and remain.
  return { context, deviceClass, names: current.names.slice(2), code: undefined, ...(proven && { handshake: proven }) };
}

function unsignedKey(): SwarmkeepError {
  return refused(
    "wrong-key",
    "the request is for another key than the current certificate's, but not signed by that one",
    "Use the same key; or send the request to simplereenroll with the certificate in the TLS handshake; or add the attribute `renewal` signed by the old key (docs/protocol.md, section 14.2).",
  );
}

/** One-time code: the registrar has confirmed that this key belongs to the device. */
function byCode<Code extends EnrolmentCode>(
  { index, characters }: NonNullable<EstProof["code"]>,
  csr: CertificateRequest,
  { ledger, findCode }: EstRules<Code>,
  contextOf: ContextOf,
): Subject<Code> {
  expectDevice(ledger, index);
  const code = findCode(index, characters);
  if (code === undefined) {
    throw refused(
      "wrong-code",
      `device ${index} has no such valid one-time code`,
      "Check the code, or request another one.",
    );
  }
  if (!equalBytes(code.keyHash, hashOfKey(csr.key))) {
    throw refused(
      "wrong-key",
      `the one-time code of device ${index} was created for another key`,
      "Use the key for which the registrar created the code.",
    );
  }
  const context = contextOf(code);
  checkJoinMethod(JOIN_METHOD.csr, context);
  return { context, deviceClass: code.deviceClass, names: [], code };
}

/** Manifest key, which signs the request. */
function byManifest<Code extends EnrolmentCode>(
  csr: CertificateRequest,
  { nodes }: EstRules<Code>,
  contextOf: ContextOf,
): Subject<Code> {
  const listed = enrolmentOf(csr);
  if (listed === undefined) {
    throw refused(
      "no-proof",
      "the request has no certificate of this mesh, no one-time code, and no proof from a manifest",
      "Present the current certificate, send a one-time code, or create the request with `swarmkeep device csr`.",
    );
  }
  const { index, enrolment } = listed;
  const { key, deviceClass } = enrolment;
  if (!isSameKey(key, csr.key)) {
    throw refused("wrong-key", "the request is for another key than that in the manifest", "Use the manifest key.");
  }
  const context = contextOf(listed);
  checkEnrolment(enrolment, JOIN_METHOD.csr, context);
  checkManifest({ ...enrolment, index }, enrolment, nodes);
  return { context, deviceClass, names: [], code: undefined };
}
