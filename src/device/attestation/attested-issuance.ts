/**
 * Requests certificates. If the fleet has an appraisal policy, the machine is first attested against that policy
 * (docs/protocol/attestation.md, section 6).
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { policyDigest } from "../../attestation/evidence/policy.js";
import {
  ATTESTATION_REASON,
  type AttestationRecord,
  decodeAttestationRecord,
} from "../../ca/core/attestation-record.js";
import type { SignedDrlHead } from "../../ca/core/drl.js";
import { certifiedKeyProof } from "../../ca/core/request.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import { GatherError } from "../../committee/core/gather.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { refused } from "../../base/statements/errors.js";
import { type AttestationOptions, expectSatisfied, obtainRecord } from "./attestation.js";
import type { Boots } from "./boots.js";
import { keepFleetPolicy } from "./own-appraisal.js";
import type { MachineEvidence } from "../../attestation/client/collectors/settings.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import { type IssuanceContext, type IssuanceOptions, obtainCertificate } from "../certificates/issuance.js";
import { judgeFailures, tooFewAnswers } from "../mesh/refusals.js";

/** How often the registrar may change the policy during one request. */
const ATTEMPTS = 3;
/** A certificate must not outlive its attestation record. This margin allows for retries, which shift its validity. */
const MARGIN_SECONDS = 60;

export interface Judging {
  /** The manifest key, which also signs when the certificate to renew has expired. Unused after a first boot. */
  readonly signer: DeviceIdentity;
  readonly evidence: () => Promise<MachineEvidence>;
  readonly head: () => Promise<SignedDrlHead>;
  readonly boots: Boots;
}

/** The part of a request for a certificate that an attestation needs. */
type Subject = Pick<IssuanceOptions, "signer" | "certified" | "current" | "ticket" | "attempts" | "signal">;

/** The digest of the policy that members demand with this code; undefined for other errors. */
function demandedBy(error: unknown, reason: "attestation-needed" | "on-hold"): string | undefined {
  if (!(error instanceof SwarmkeepError) || error.code !== reason) return undefined;
  const { policy } = error.details;
  return typeof policy === "string" && /^[0-9a-f]{64}$/.test(policy) ? policy : undefined;
}

/**
 * Repeats a request that members refused with `attestation-needed`. After `on-hold` it only attests and requests no
 * certificate, because the hold lasts until the positive attestation record is on the ledger
 * (docs/protocol/attestation.md, section 7).
 * @throws SwarmkeepError `not-attested`, `on-hold`, and those of `obtainCertificate` and `obtainRecord`
 */
export async function obtainAttestedCertificate(
  context: IssuanceContext,
  options: IssuanceOptions,
  refusal: SwarmkeepError,
  judging: Judging,
): Promise<Uint8Array> {
  const heldUnder = demandedBy(refusal, "on-hold");
  if (heldUnder !== undefined) {
    const last = await lastRecord(context, heldUnder);
    const isJudged = last?.reason === ATTESTATION_REASON.accepted && last.issued >= (await judging.head()).head.issued;
    if (!isJudged) await attested(context, options, judging, heldUnder);
    throw awaitsRelease(context.store.provisioning.index);
  }
  let error: unknown = refusal;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const policy = demandedBy(error, "attestation-needed");
    if (policy === undefined) break;
    try {
      return await obtainCertificate(context, await attested(context, options, judging, policy));
    } catch (next) {
      error = next;
    }
  }
  throw error;
}

function awaitsRelease(index: number): SwarmkeepError {
  return refused(
    "on-hold",
    `device ${index} satisfies the policy of its fleet again, but the ledger does not have a record of that yet`,
    "Try again after the next revocation head and batch of records; `swarmkeep device renew --watch` does so.",
    { index },
  );
}

/** Returns whether the machine's last attestation has failed. Its hold then lasts until it attests again. */
export async function hasFailedLast(context: IssuanceContext): Promise<boolean> {
  const last = await storedRecord(context);
  return last !== undefined && last.reason !== ATTESTATION_REASON.accepted;
}

/** Returns the stored attestation record if it was issued under this policy. */
async function lastRecord(context: IssuanceContext, digest: string): Promise<AttestationRecord | undefined> {
  const record = await storedRecord(context);
  return record && bytesToHex(record.policy) === digest ? record : undefined;
}

/** A damaged record is ignored, since the next attestation replaces it. */
async function storedRecord({ store }: IssuanceContext): Promise<AttestationRecord | undefined> {
  try {
    const stored = await store.attestation();
    return stored && decodeAttestationRecord(stored);
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

/**
 * Attests without requesting a certificate, which would use the device's quota.
 * @param digest of the fleet's policy; by default that of the stored record
 * @throws SwarmkeepError `not-attested`, and those of `obtainRecord`
 */
export async function attestAgain(
  context: IssuanceContext,
  subject: Subject,
  judging: Judging,
  digest: string | undefined,
): Promise<void> {
  const last = await storedRecord(context);
  const policy = digest ?? (last && bytesToHex(last.policy));
  if (policy === undefined) return judging.boots.settle(undefined);
  await attested(context, subject, judging, policy).catch((error: unknown) => {
    if (!hasCode(error, "unknown-policy")) throw error;
    // The announcement of the fleet's new policy causes a renewal.
    return judging.boots.settle(undefined);
  });
}

/** Attests, and returns the request with the attestation record added. */
async function attested<Options extends Subject>(
  context: IssuanceContext,
  options: Options,
  { signer, evidence, head, boots }: Judging,
  digest: string,
): Promise<Options> {
  const { store, clock } = context;
  const { attempts, signal } = options;
  const policy = await fetchPolicy(context, digest, signal);
  const { source, identity: own } = await evidence();
  const certified = own ?? options.certified;
  const subject = { ...(await proofOf(context, { ...options, certified }, signer)), key: certified.key };
  const last = await lastRecord(context, digest);
  const record = await obtainRecord(context, { source, policy, head, ...subject, attempts, signal });
  // On the ledger, a failure overrides a positive record based on the same head, so the device would still be held.
  const hasFailed = last !== undefined && last.reason !== ATTESTATION_REASON.accepted && last.issued >= record.issued;
  if (hasFailed && record.reason === ATTESTATION_REASON.accepted) throw awaitsRelease(record.index);
  await store.saveAttestation(record.encoded);
  await keepFleetPolicy(context, policy);
  await boots.settle(digest);
  expectSatisfied(record);
  const attestedSeconds = record.expires - seconds(clock) - MARGIN_SECONDS;
  return { ...options, certified, attestation: record.encoded, attestedSeconds };
}

/** Returns the key that signs a request for a record, and the proof that it is this device's. */
async function proofOf(
  { store: { provisioning } }: IssuanceContext,
  { signer, certified, current, ticket }: Subject,
  manifestKey: DeviceIdentity,
): Promise<Pick<AttestationOptions, "signer" | "identity">> {
  const { meshId, index, enrolment, firstBoot } = provisioning;
  if (firstBoot === true && current !== undefined) return { signer, identity: current };
  if (ticket === undefined) return { signer: manifestKey, identity: { index, enrolment } };
  const { key } = certified;
  const code = { ticket, key: signer.key, signature: await signer.sign(certifiedKeyProof(meshId, index, key)) };
  return { signer: certified, identity: { index, enrolment: { ...enrolment, key }, code } };
}

/**
 * Downloads the appraisal policy named in the stored attestation record. Members serve it only while a fleet uses it.
 * @throws SwarmkeepError `no-attestation-policy`, `too-few-validators`; the signal's reason
 */
export async function policyOfRecord(context: IssuanceContext, signal: AbortSignal | undefined): Promise<Uint8Array> {
  const stored = await context.store.attestation();
  if (stored !== undefined) {
    try {
      return await fetchPolicy(context, bytesToHex(decodeAttestationRecord(stored).policy), signal);
    } catch (error) {
      if (!(error instanceof SwarmkeepError) || error.code !== "unknown-policy") throw error;
    }
  }
  throw new SwarmkeepError("this device has no appraisal policy, and no record under the current one of a fleet", {
    kind: "usage",
    code: "no-attestation-policy",
    advice:
      "Run `swarmkeep device renew` if its fleet has a policy. Otherwise give a policy's file once, with --policy <file>.",
  });
}

/**
 * Downloads the appraisal policy with the given digest.
 * @throws SwarmkeepError `unknown-policy`, `too-few-validators`; the signal's reason
 */
async function fetchPolicy(
  { mesh }: IssuanceContext,
  digest: string,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  try {
    return await mesh.fetch(
      `${ATTESTATION_PATH.appraisalPolicy}/${digest}`,
      (body) => expectPolicy(body, digest),
      signal,
    );
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    const verdict = judgeFailures(error, mesh.quorum, 0);
    throw verdict.next === "give-up" ? verdict.error : tooFewAnswers(error);
  }
}

function expectPolicy(body: Uint8Array, digest: string): Uint8Array {
  if (bytesToHex(policyDigest(body)) === digest) return body;
  throw new Refusal("malformed", "the appraisal policy does not have the digest that was requested", {
    field: "policy",
  });
}
