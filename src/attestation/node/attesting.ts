/**
 * Appraises a device's evidence and returns this member's partial signature over the record
 * (docs/protocol/attestation.md, section 3). Each member appraises independently, and only partial signatures over
 * identical verdicts can be combined.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { appraised } from "../evidence/appraisal.js";
import { attestationToSign, decodeAttestationPayload } from "../../ca/core/attestation-record.js";
import { decodeAttestationRequest } from "../core/attestation-request.js";
import { verifyDrlHead } from "../../ca/core/drl.js";
import { HeadMemory } from "../../ca/core/head-memory.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { expectToken } from "../../base/net/server-errors.js";
import type { TokenBuckets } from "../../base/net/token-buckets.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { COSE_ALG } from "../../base/statements/cose.js";
import { deviceRevoked, refused } from "../../base/statements/errors.js";
import { committeeTrust, notInOffice } from "../../committee/node/published.js";
import { type AgentProofs, type IssuingOptions, expectSameChannel, issuanceLedger } from "../../ca/node/published.js";
import type { PendingRecords } from "./pending-records.js";
import type { LastClaims } from "./policy-trials.js";
import { verifyRequester } from "./requester.js";
import type { VerdictChecks } from "./verdict-checks.js";
import { checkListAge } from "../../ca/core/list-age.js";

export interface AttestingOptions extends Pick<
  IssuingOptions,
  "context" | "signingStatus" | "prover" | "checks" | "nowSeconds"
> {
  /** Signed attestation records that are not in the attestation log yet; undefined if the mesh has no such log. */
  readonly pending: Pick<PendingRecords, "add"> | undefined;
  /** If omitted, no code is valid, and no certificate after its grace. */
  readonly proofs?: AgentProofs;
  readonly verdictChecks?: Pick<VerdictChecks, "check">;
  readonly lastClaims?: Pick<LastClaims, "add">;
  /** Rate limiter keyed by device. */
  readonly quota: TokenBuckets;
}

/** Rate limit per device: one request a minute, with a burst for retries. */
export const ATTESTATION_QUOTA = { perSecond: 1 / 60, burst: 20 } as const;

/**
 * Verifies an attestation request, appraises its evidence, and returns this member's partial signature over the record.
 * @param binding the `tls-exporter` of the connection
 * @throws SwarmkeepError of kind `refused`: `verdict-differs` if the device expects another record;
 *   Refusal and EvidenceError for evidence that no record can be made of; LedgerError if the
 *   device's state cannot be proven; `records-waiting` as `PendingRecords.add`
 */
export async function coSignAttestation(
  options: AttestingOptions,
  body: Uint8Array,
  binding: Uint8Array,
): Promise<PartialAnswer> {
  const { context, signingStatus, prover, checks, nowSeconds, pending, quota } = options;
  const { signer, committee, projection, finalised, expectIssued } = signingStatus.inOffice();
  const { generation, keys } = committee;
  const { anchor: externalAad, revocations } = context.separators;
  const now = nowSeconds();
  const trust = { ...committeeTrust(context, { committee, projection, expectIssued }, now), revocations };

  const request = decodeAttestationRequest(body);
  // Ignore attestation holds: a held device must be able to attest again in order to be released.
  const isRevoked = (device: number): boolean => projection.bitmap.isBarred(device);
  const ledger = { ...issuanceLedger(projection, finalised), isRevoked };
  const known = { ...options.proofs, trust, ledger, now, checks };
  const { subject, head, kind, recordHash, channelBinding } = await verifyRequester(request, known);
  const { index, key } = subject;
  expectSameChannel(channelBinding, binding);
  expectToken(quota.take(String(index)), `for attestation of device ${index}`);
  const signedHead = { head: head.head, algorithm: COSE_ALG.bls, signature: head.bls };
  // Use an empty head memory: any currently valid head is accepted, even if another request had a newer head.
  verifyDrlHead(signedHead, trust, now, new HeadMemory(undefined, () => undefined), checks);
  // The head is the nonce of the evidence, which must not get older with the outage budget.
  checkListAge(head.head.issued, now, ledger.freshnessSeconds);

  const { policy, evidence } = request;
  const activations = { externalAad, generation, groupKey: keys.bls, bls: checks.bls };
  const appraisal = { index, key, kind, evidence, policy, head, trust: activations };
  const { payload, claims } = appraised(appraisal);
  if (!equalBytes(sha256(payload), recordHash)) {
    const { reason, detail } = decodeAttestationPayload(payload);
    throw refused(
      "verdict-differs",
      `this member's record about device ${index} differs from the expected one`,
      "Fetch the newest bundle and attest again. If it fails again, update the program on the device.",
      { index, generation, reason, detail },
    );
  }
  await prover.prove(index, finalised);
  await pending?.add(payload);
  if (signingStatus.inOffice().signer !== signer) throw notInOffice();
  // Check revocation again: the storage proof may be a few blocks old.
  signingStatus.expectLedger();
  if (isRevoked(index)) throw deviceRevoked(index);
  options.lastClaims?.add({ index, issued: head.head.issued, kind, claims, bytes: body.length });
  void options.verdictChecks?.check(appraisal);
  return signer.partial(attestationToSign(externalAad, payload));
}
