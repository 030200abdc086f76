/**
 * Certificates for EST clients (docs/protocol.md, section 14): the validator that a device contacts forwards its
 * PKCS#10 request to the others, and each of them checks it. Rules here determine every field that the contacted
 * validator could choose. It can only have the device's own key certified, or refuse, unless the device has shown it its
 * certificate in a handshake (`handshake-proof.ts`).
 */
import { certificateSerial } from "../certificate.js";
import { readRequestedNames } from "../x509/csr-names.js";
import { type CertificateRequest, verifyCertificateRequest } from "../x509/pkcs10.js";
import { requestIdentity } from "../x509/request-identity.js";
import { meshAuthority } from "../x509/x509-authority.js";
import { type LeafFields, deviceCertificateToSign, splitNames } from "../x509/x509-leaf.js";
import { meshLabel } from "../../../base/encoding/x509/x509-names.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { EnrolmentCode } from "./enrolment-codes.js";
import { expectSerialNumber, ownNamesOf } from "../names/device-names.js";
import { readSubjectValues } from "../x509/subject.js";
import { type HostNames, certifiedNames } from "./host-names.js";
import { type DeviceSerial, checkPolicy } from "../issuance-rules.js";
import { type EstRules, type Subject, proofsOf, subjectOf } from "./est-proofs.js";
import type { EstProof, EstRequest } from "./est-request.js";

/** A certificate that may be signed. */
export interface EstOrder<Code extends EnrolmentCode> {
  readonly serial: DeviceSerial;
  readonly fields: LeafFields;
  /** TBSCertificate, DER: the bytes to sign. */
  readonly message: Uint8Array;
  /** Code that has to be marked as used for this certificate. */
  readonly code: Code | undefined;
  /** Identity of the checked request, 32 bytes (`requestIdentity`). */
  readonly identity: Uint8Array;
  /** Handshake that has to be marked as used, like a code. */
  readonly handshake: Subject<Code>["handshake"];
  /** The checked request. */
  readonly csr: CertificateRequest;
}

/**
 * Returns when the request that led to a certificate is valid again, seconds since 1970: after half of its lifetime.
 * Anyone who has seen a request can repeat it; that only gives the device one more certificate for its own key, within
 * its quota.
 */
export function repeatableFrom({ notBefore, expires }: Pick<LeafFields, "notBefore" | "expires">): number {
  return notBefore + Math.floor((expires - notBefore) / 2);
}

/**
 * Checks a request with the one proof that is forwarded with it. Every field of the result was built here.
 * @throws Refusal for invalid bytes, names or signatures; SwarmkeepError `refused` with a code of `judgeIssuance`, or
 * `no-proof`, `wrong-code` or `wrong-key`
 */
export function judgeEst<Code extends EnrolmentCode>(request: EstRequest, rules: EstRules<Code>): EstOrder<Code> {
  const csr = verifyCertificateRequest(request.csr, rules.signatures);
  return orderFor(csr, subjectOf(request, csr, rules), rules);
}

function orderFor<Code extends EnrolmentCode>(
  csr: CertificateRequest,
  { context, deviceClass, names, code, handshake }: Subject<Code>,
  { trust, hostNamesOf, namingOf }: EstRules<Code>,
): EstOrder<Code> {
  checkPolicy(context);
  const { index, scope, key, period, k, notBefore, expires } = context.request;
  const { meshId, generation } = trust;
  const serial = certificateSerial({ meshId, index, period, k });
  const naming = namingOf?.(index);
  const { granted, refused } = ownNamesOf(index, naming);
  const serialNumber = naming?.serialNumber;
  if (serialNumber !== undefined) expectSerialNumber(readSubjectValues(csr, "serialNumber"), index, serialNumber);
  const named = { ...(granted.size > 0 && { ownNames: [...granted.keys()] }), ...(serialNumber && { serialNumber }) };
  const end = Math.min(expires, ...granted.values());
  const fields = { serial, notBefore, expires: end, key, scope, generation, index, deviceClass, ...named };

  const [asked, current] = [readRequestedNames(csr), splitNames(names)];
  // A renewal repeats the names of its certificate, also those that the device has lost.
  const dns = asked.dns.filter((name) => !granted.has(name) && !current.ownNames.includes(name));
  const [refusal] = dns.flatMap((name) => refused.get(name) ?? []);
  const hostNames = (): HostNames => hostNamesOf(context.device.fleetId);
  if (refusal !== undefined && !hostNames().dropsOthers) throw refusal;
  const device = { label: meshLabel(meshId), index, scope, names: current.requested };
  const wanted = certifiedNames({ ...asked, dns }, device, hostNames);
  const message = deviceCertificateToSign(fields, wanted, meshAuthority(trust));
  return { serial: { index, period, k }, fields, message, code, handshake, identity: requestIdentity(csr), csr };
}

/** Usefulness of an error for the client, by its subject; the first of equals is reported. */
const USE = { rules: 4, code: 3, manifest: 2, certificate: 1, nothing: 0 } as const;

/**
 * Checks a request with each of its proofs until one is valid: a device may present its factory certificate or an
 * expired one in every handshake, and therefore send a one-time code.
 * @param accept refuses a code or request that was already used
 * @returns the order, and the valid proof
 * @throws the errors of `judgeEst` and `accept`: of several the most useful one
 */
export function judgeProofs<Code extends EnrolmentCode>(
  { certificate, handshake, code, ...request }: EstRequest,
  rules: EstRules<Code>,
  accept: (order: EstOrder<Code>) => void,
): { readonly order: EstOrder<Code>; readonly proof: EstProof } {
  const csr = verifyCertificateRequest(request.csr, rules.signatures);
  let best: { readonly use: number; readonly error: unknown } | undefined;
  for (const proof of proofsOf({ certificate, handshake, code }, rules.trust.meshId)) {
    let isProven = false;
    try {
      const subject = subjectOf({ ...request, ...proof }, csr, rules);
      isProven = true;
      const order = orderFor(csr, subject, rules);
      accept(order);
      // Members of the releases refuse a request with a handshake.
      const { handshake: _, ...others } = proof;
      return { order, proof: order.handshake === undefined ? others : proof };
    } catch (error) {
      const use = isProven ? USE.rules : useOf(proof, error);
      if (best === undefined || use > best.use) best = { use, error };
    }
  }
  throw best?.error;
}

/** Rates an error of the proof itself: proofs made for this request rank above those presented in every handshake. */
function useOf({ certificate, code }: EstProof, error: unknown): number {
  if (code !== undefined) return USE.code;
  if (certificate !== undefined) return USE.certificate;
  return error instanceof SwarmkeepError && error.code === "no-proof" ? USE.nothing : USE.manifest;
}
