/**
 * Establishes which device requests an attestation record (docs/protocol/attestation.md, section 3). Every proof that
 * can get an agent a certificate counts here too, because that certificate may need a record.
 */
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { checkCertificateSignature, decodeCertificate } from "../../ca/core/certificate.js";
import { expectCodeKey } from "../../ca/core/first-boot.js";
import { type IssuanceLedger, checkRenewal, expectDevice, expectRegistered } from "../../ca/core/issuance-rules.js";
import { toRenew } from "../../ca/core/renewed-certificate.js";
import type { RequestTrust } from "../../ca/core/request-check.js";
import { certifiedKeyProof } from "../../ca/core/request.js";
import type { AgentProofs } from "../../ca/node/published.js";
import { isReplaced } from "../../committee/core/succession.js";
import {
  type AttestationClaim,
  type AttestationRequest,
  type AttestedSubject,
  type Enrolling,
  signerOf,
  verifyRequestOf,
} from "../core/attestation-request.js";

interface Known extends AgentProofs {
  readonly trust: RequestTrust;
  readonly ledger: IssuanceLedger;
  /** Seconds since 1970. */
  readonly now: number;
  readonly checks: SignatureChecks;
}

/** In a fleet with an appraisal policy, a certificate counts for as long as it can be renewed. */
function byCertificate(encoded: Uint8Array, known: Known): AttestedSubject {
  const { trust, ledger, now, checks, lateRenewalUntil, retired } = known;
  const certificate = decodeCertificate(encoded);
  const { index, key, generation, notBefore, expires } = certificate;
  const isValid = now >= notBefore && now < expires && !isReplaced(generation, trust, now);
  const device = isValid ? undefined : ledger.deviceAt(index);
  if (device?.appraisal === undefined) return signerOf(encoded, trust, now, checks);
  const { keys, renewed } = toRenew(certificate, { ...trust, retired }, now);
  checkCertificateSignature(certificate, { ...trust, keys }, checks);
  checkRenewal(renewed, { device, now }, lateRenewalUntil?.(index));
  return { index, key, enrolment: undefined };
}

function byEnrolment(identity: Enrolling, { trust, now, checks, codes }: Known): AttestedSubject {
  const { index, enrolment, code } = identity;
  if (code === undefined) return signerOf(identity, trust, now, checks);
  expectCodeKey(index, code.ticket, { ...enrolment, key: code.key }, codes?.find);
  const { key } = enrolment;
  if (!verifyByDevice(code.key, certifiedKeyProof(trust.meshId, index, key), code.signature, checks.device)) {
    throw new Refusal("bad-signature", `the code of device ${index} has not signed the key of the request`);
  }
  return { index, key, enrolment };
}

/**
 * Verifies a request's signature and its device. A code is not spent, since the machine may fail and be repaired. Once
 * an enrolment has spent the code, it counts only with the enrolled key.
 * @throws Refusal; SwarmkeepError `unknown-device`, `revoked`, `grace-over`, `wrong-code`, `code-used`
 */
export async function verifyRequester(
  request: AttestationRequest,
  known: Known,
): Promise<ReturnType<typeof verifyRequestOf>> {
  const identify = (identity: AttestationClaim["identity"]): AttestedSubject =>
    identity instanceof Uint8Array ? byCertificate(identity, known) : byEnrolment(identity, known);
  const claim = verifyRequestOf(identify, request, known.trust, known.checks);
  if (claim.identity instanceof Uint8Array) return claim;
  const { index, enrolment, code } = claim.identity;
  expectRegistered(enrolment, expectDevice(known.ledger, index));
  if (code !== undefined) await known.codes?.expectOpen(code.ticket, { index, key: enrolment.key }, enrolment);
  return claim;
}
