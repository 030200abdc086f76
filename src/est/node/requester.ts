/** Identifies the device that sent an EST request, for the log of refusals and for rate limits. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { JOIN_METHOD } from "../../base/statements/cose.js";
import { type EnrolmentCode, hashOfKey } from "../../ca/core/enrolment-codes.js";
import { type EstRules, proofsOf, signedCertificate, subjectOf } from "../core/est-proofs.js";
import type { EstProof } from "../core/est-request.js";
import type { IssuanceLedger } from "../../ca/core/issuance-rules.js";
import { enrolmentOf } from "../../ca/core/x509/csr-proofs.js";
import { verifyCertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { Requester } from "../../ca/node/record/refusal-log.js";
import { claimedDevice, unlessRefused } from "../../ca/node/record/requesters.js";

/**
 * Returns the registered device in a request of EST: proven by a valid code, or by a request that one of its keys
 * signed.
 */
export function estRequesterOf<Code extends EnrolmentCode>(
  encoded: Uint8Array,
  proofs: EstProof,
  rules: EstRules<Code>,
): Requester | undefined {
  const { code, certificate } = proofs;
  const { ledger, now } = rules;
  if (code !== undefined && rules.findCode(code.index, code.characters) !== undefined) {
    return { index: code.index, isProven: true };
  }
  // The TLS handshake has proven possession of the factory certificate's key.
  if (proofs.factory !== undefined) return { index: proofs.factory.index, isProven: true };
  const csr = unlessRefused(() => verifyCertificateRequest(encoded, rules.signatures));
  const permissive: IssuanceLedger = {
    ...ledger,
    isRevoked: () => false,
    deviceAt(index) {
      const device = ledger.deviceAt(index);
      return (
        device && { ...device, policy: { ...device.policy, joinMethods: JOIN_METHOD.csr, graceSeconds: Infinity } }
      );
    },
  };
  for (const proof of proofsOf(proofs, rules.trust.meshId)) {
    const request = { period: 0, k: 0, notBefore: now, csr: encoded, ...proof };
    const subject = csr && unlessRefused(() => subjectOf(request, csr, { ...rules, ledger: permissive }));
    if (subject !== undefined) return { index: subject.context.request.index, isProven: true };
  }
  const renewed = certificate && unlessRefused(() => decodeDeviceCertificate(certificate).index);
  return claimedDevice(ledger, code?.index ?? renewed ?? (csr && unlessRefused(() => enrolmentOf(csr)?.index)));
}

/**
 * Names the key or code that a client holds, while that can still get a certificate; undefined for other clients. Each
 * credential has its own rate limits, so that the holder of a used code or a former key cannot block the device.
 */
export function credentialOf<Code extends EnrolmentCode>(
  { certificate, code, factory }: EstProof,
  { trust, ledger, now, signatures, findCode }: EstRules<Code>,
  isDelivered: (code: Code) => boolean,
): string | undefined {
  // Keys come first, since some clients keep sending their first code, which every validator can read.
  const current = certificate && unlessRefused(() => signedCertificate(certificate, trust, now, signatures));
  if (current !== undefined) {
    const { index, expires, key } = current;
    const grace = ledger.deviceAt(index)?.policy.graceSeconds ?? 0;
    const isRenewable = now < Math.max(expires + grace, trust.lateRenewalUntil?.(index) ?? 0);
    if (isRenewable) return `certificate ${index} ${bytesToHex(hashOfKey(key))}`;
  }
  if (factory !== undefined) return `factory ${factory.index}`;
  const valid = code && findCode(code.index, code.characters);
  return valid === undefined || isDelivered(valid) ? undefined : `code ${valid.index} ${bytesToHex(valid.codeHash)}`;
}
