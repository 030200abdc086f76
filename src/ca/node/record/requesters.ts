/**
 * Determines whose request was refused. The rules check the cheap conditions first, so a refusal does not show who sent
 * the request: anyone can name a revoked device. The proof is checked here, apart from all rules.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { JOIN_METHOD } from "../../../base/statements/cose.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { EnrolmentCode } from "../../core/est/enrolment-codes.js";
import { type EstRules, proofsOf, subjectOf } from "../../core/est/est-proofs.js";
import type { EstProof } from "../../core/est/est-request.js";
import type { IssuanceTrust, RequestChannel } from "../../core/issuance.js";
import { type IssuanceLedger, expectRegistered } from "../../core/issuance-rules.js";
import { checkRequest } from "../../core/request-check.js";
import { REQUEST_KIND, decodeRequest } from "../../core/request.js";
import { enrolmentOf } from "../../core/x509/csr-proofs.js";
import { verifyCertificateRequest } from "../../core/x509/pkcs10.js";
import { decodeDeviceCertificate } from "../../core/x509/x509-leaf.js";
import type { Requester } from "./refusal-log.js";

/** Returns undefined if `work` refuses. */
function unlessRefused<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

function named(ledger: IssuanceLedger, index: number | undefined): Requester | undefined {
  const device = index === undefined ? undefined : ledger.deviceAt(index);
  return device && { index: index as number, isProven: false, fleetId: device.fleetId };
}

/** Returns the registered device in a request of the own protocol: proven by its channel, or by a signature for that channel. */
export function requesterOf(
  encoded: Uint8Array,
  channel: RequestChannel,
  { trust, ledger, checks }: { trust: IssuanceTrust; ledger: IssuanceLedger; checks: SignatureChecks },
): Requester | undefined {
  const signed = unlessRefused(() => decodeRequest(encoded));
  const device = signed && ledger.deviceAt(signed.request.index);
  if (signed === undefined || device === undefined) return undefined;
  const { request } = signed;
  const isSigned = (): boolean => {
    if (!equalBytes(request.channelBinding, channel.binding)) return false;
    if (request.kind === REQUEST_KIND.enrol) expectRegistered(request.enrolment, device);
    checkRequest(signed, trust, checks);
    return true;
  };
  const { index } = request;
  return channel.device?.index === index || unlessRefused(isSigned) ? { index, isProven: true } : named(ledger, index);
}

/** Returns the registered device in a request of EST: proven by a valid code, or by a request that one of its keys signed. */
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
  return named(ledger, code?.index ?? renewed ?? (csr && unlessRefused(() => enrolmentOf(csr)?.index)));
}
