/**
 * Proofs of identity in a certificate request of an EST client (docs/protocol/est.md, section 2): each determines
 * the device, its scope and class.
 */
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { isForAnyKey } from "../../ca/core/first-boot.js";
import { readCertifiedKey } from "../../base/encoding/public-key-info.js";
import { DerReader } from "../../base/encoding/der.js";
import { PAGE_DEVICES } from "../../ca/core/names/device-page.js";
import { CERTIFIES, type FactoryPage } from "../../ca/core/names/factory-keys.js";
import { enrolmentOf, renewalProofOf, renewedKeyProof } from "../../ca/core/x509/csr-proofs.js";
import { checkChosenScope } from "../../ca/core/foreign-groups.js";
import { checkManifest } from "../../ca/core/manifest.js";
import type { ManifestNodes } from "../../ca/core/manifest-nodes.js";
import type { CertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { toRenew } from "../../ca/core/renewed-certificate.js";
import { checkSignedBySwarm } from "../../ca/core/x509/x509-authority.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { JOIN_METHOD } from "../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { type EnrolmentCode, hashOfKey } from "../../ca/core/enrolment-codes.js";
import type { DeviceNaming } from "../../ca/core/names/device-names.js";
import { type ProvenHandshake, verifyHandshake } from "./handshake-proof.js";
import type { HostNames } from "../../ca/core/names/host-names.js";
import {
  type IssuanceContext,
  type IssuanceLedger,
  checkEnrolment,
  checkJoinMethod,
  checkRenewal,
  expectDevice,
  issuanceContext,
} from "../../ca/core/issuance-rules.js";
import type { IssuanceTrust } from "../../ca/core/issuance.js";
import type { EstProof, EstRequest } from "./est-request.js";

/** The state and lookups that a member needs to check a request. */
export interface EstRules<Code extends EnrolmentCode> {
  readonly trust: IssuanceTrust;
  readonly ledger: IssuanceLedger;
  /** This member's clock, seconds since 1970. */
  readonly now: number;
  readonly signatures: DeviceSignatures;
  /** Returns the valid code of a device with these characters. */
  readonly findCode: (index: number, characters: string) => Code | undefined;
  /** Returns the fleet's rule for requested names that the device is not entitled to. Called only if there are any. */
  readonly hostNamesOf: (fleetId: number) => HostNames;
  /** Returns the data that determines a device's own names and serial number. If omitted, devices have neither. */
  readonly namingOf?: (index: number) => DeviceNaming;
  /** Returns the page of factory keys that covers a device. If omitted, factory certificates are not accepted. */
  readonly factoryPageOf?: (index: number) => FactoryPage | undefined;
  /** Returns whether the device has a valid certificate for another key than this certificate's. */
  readonly hasOtherKey?: (certificate: DeviceCertificate) => boolean;
  readonly nodes?: ManifestNodes;
  /** The contacted member's TLS key, as SubjectPublicKeyInfo. If omitted, handshakes are not accepted as proof. */
  readonly serverKey?: Uint8Array;
}

/** The requesting device, with the data that follows from its proof. */
export interface Subject<Code> {
  readonly context: IssuanceContext;
  readonly deviceClass: number;
  /** The device's current names, used if the request contains no names. */
  readonly names: readonly string[];
  readonly code: Code | undefined;
  /** Set if the proof includes a handshake, which makes it fresh and can authorise a new key. */
  readonly handshake?: ProvenHandshake;
  /** The certificate that a renewal presents. */
  readonly renewed?: DeviceCertificate;
  /** Whether the key of that certificate has signed the requested one, in the attribute `renewal`. */
  readonly isKeyAgreed?: boolean;
}

/**
 * Returns the proofs of a request separately, in the order in which they are tried. A certificate of another issuer
 * counts only as `factory`. A handshake costs every signer two more verifications, so it comes last.
 * @param needsHandshake whether the handshake has to come first for this certificate
 */
export function proofsOf(
  { certificate, handshake, code, factory }: EstProof,
  meshId: Uint8Array,
  needsHandshake: (current: DeviceCertificate) => boolean = () => false,
): readonly EstProof[] {
  const isOwn = certificate !== undefined && isOfMesh(certificate, meshId);
  const [own, listed] = [isOwn ? [{ certificate }] : [], factory === undefined ? [] : [{ factory }]];
  // The empty proof `{}` relies on the CSR's signature alone, which suffices if a manifest lists the CSR's key.
  const plain = [...own, ...(code === undefined ? [] : [{ code }]), {}, ...listed];
  const shown = handshake === undefined ? [] : [...own, ...listed].map((proof) => ({ ...proof, handshake }));
  return isOwn && needsHandshake(presentedCertificate(certificate)) ? [...shown, ...plain] : [...plain, ...shown];
}

/** Caches decoded certificates, since each request needs the result several times. */
const presented = new WeakMap<Uint8Array, DeviceCertificate>();

/** Decodes the certificate in a request, whose bytes must not change afterwards. @throws Refusal */
export function presentedCertificate(encoded: Uint8Array): DeviceCertificate {
  const certificate = presented.get(encoded) ?? decodeDeviceCertificate(encoded);
  presented.set(encoded, certificate);
  return certificate;
}

/** Returns whether a certificate names a device of this mesh as its subject. */
export function isOfMesh(certificate: Uint8Array, meshId: Uint8Array): boolean {
  try {
    return presentedCertificate(certificate).authority.label === meshLabel(meshId);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

/**
 * Identifies the device from a request that contains a single proof of identity.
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
  if (request.factory !== undefined) return byFactoryKey(request.factory, request.handshake, csr, rules, contextOf);
  return byManifest(csr, rules, contextOf);
}

/** Returns the context of the request for the device that a proof has determined. */
type ContextOf = (device: { readonly index: number; readonly scope: string }) => IssuanceContext;

/**
 * Returns the content of a device certificate signed by the committee, as it counts for a renewal, also if it has expired.
 * @throws Refusal; the errors of `toRenew`
 */
export function signedCertificate(
  encoded: Uint8Array,
  trust: IssuanceTrust,
  now: number,
  signatures: DeviceSignatures,
): DeviceCertificate {
  const certificate = presentedCertificate(encoded);
  const { authority, x509 } = certificate;
  if (authority.label !== meshLabel(trust.meshId)) {
    throw new Refusal("wrong-mesh", `the certificate belongs to mesh ${authority.label}`, {
      field: "certificate.issuer",
    });
  }
  const { keys, renewed } = toRenew(certificate, trust, now);
  checkSignedBySwarm(x509, keys.ed25519, signatures, "certificate");
  return renewed;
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
  const isSame = isSameKey(csr.key, current.key);
  const isKeyAgreed = !isSame && agreed !== undefined && verifyByDevice(current.key, proof, agreed, signatures);
  const isBound = isSame || isKeyAgreed;
  const server = serverKey && { serverKey, clientCertificate: encoded, trust, now, signatures };
  const proven = handshake && server && verifyHandshake(handshake, current.key, server);
  if (!isBound && (agreed !== undefined || proven === undefined)) throw unsignedKey();
  const context = contextOf(current);
  // A handshake does not cover the new key, so the contacted validator could substitute its own. A registrar forbids
  // such renewals by leaving the join method `csr` out of the fleet's policy.
  if (!isBound) checkJoinMethod(JOIN_METHOD.csr, context);
  checkRenewal(current, context, trust.lateRenewalUntil?.(index));
  if (current.generation !== trust.generation) checkChosenScope(context, trust);
  // The first two names are standard for every device; the others were requested once, and remain.
  const renewal = { names: current.names.slice(2), renewed: current, isKeyAgreed };
  return { context, deviceClass, ...renewal, code: undefined, ...(proven && { handshake: proven }) };
}

function unsignedKey(): SwarmkeepError {
  return refused(
    "wrong-key",
    "the request is for a key other than the current certificate's, but not signed by that one",
    "Use the same key; or present the certificate in the TLS handshake; or add the attribute `renewal` signed by the old key (docs/protocol/est.md, section 2).",
  );
}

/** One-time code: the registrar has confirmed that this key belongs to the device, or has chosen to accept any key. */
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
  if (!isForAnyKey(code) && !equalBytes(code.keyHash, hashOfKey(csr.key))) {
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

/** Factory certificate: the registrar has listed its key, which signs the request or the handshake. */
function byFactoryKey<Code extends EnrolmentCode>(
  { index, key: encoded }: NonNullable<EstProof["factory"]>,
  handshake: Uint8Array | undefined,
  csr: CertificateRequest,
  { trust, now, signatures, serverKey, factoryPageOf }: EstRules<Code>,
  contextOf: ContextOf,
): Subject<Code> {
  const [key, page] = [readCertifiedKey(new DerReader(encoded, "factory.key")), factoryPageOf?.(index)];
  const listed = page?.keyHashes[index % PAGE_DEVICES];
  if (page === undefined || !listed || !equalBytes(listed, hashOfKey(key))) {
    throw refused(
      "statement-unknown",
      `this validator does not have this factory key for device ${index}`,
      "Try again in a minute, or ask the registrar to run `swarmkeep fleet factory-keys BATCH`.",
    );
  }
  const mayChangeKey = page.certifies === CERTIFIES.anyKey && handshake !== undefined && serverKey !== undefined;
  if (!isSameKey(key, csr.key) && !mayChangeKey) {
    throw refused(
      "wrong-key",
      `the factory certificate of device ${index} enrols only its own key`,
      "Sign the request with that key, or ask the registrar to allow new keys with `swarmkeep fleet factory-keys BATCH --any-key`. A new key also needs a handshake of at most 16 kB.",
    );
  }
  const proven = handshake && serverKey && verifyHandshake(handshake, key, { serverKey, trust, now, signatures });
  const context = contextOf({ index, scope: page.scope });
  checkJoinMethod(JOIN_METHOD.csr, context);
  return { context, deviceClass: page.deviceClass, names: [], code: undefined, ...(proven && { handshake: proven }) };
}

/** Identifies the device by the manifest proof in its CSR, which the manifest key has signed. */
function byManifest<Code extends EnrolmentCode>(
  csr: CertificateRequest,
  { nodes, trust }: EstRules<Code>,
  contextOf: ContextOf,
): Subject<Code> {
  const listed = enrolmentOf(csr);
  if (listed === undefined) {
    throw refused(
      "no-proof",
      "the request has no certificate of this mesh, no listed factory certificate, no one-time code, and no proof from a manifest",
      "Present the current certificate, send a one-time code, or create the request with `swarmkeep device csr`.",
    );
  }
  const { index, enrolment } = listed;
  const { key, deviceClass } = enrolment;
  if (!isSameKey(key, csr.key)) {
    throw refused("wrong-key", "the request is for a key other than the one in the manifest", "Use the manifest key.");
  }
  const context = contextOf(listed);
  checkEnrolment(enrolment, JOIN_METHOD.csr, context);
  checkManifest({ ...enrolment, index }, enrolment, nodes);
  checkChosenScope(context, trust);
  return { context, deviceClass, names: [], code: undefined };
}
