/**
 * Obtains an attestation record: collects evidence bound to a nonce and sends it to the members for appraisal. The
 * device appraises the evidence itself first, since it must know the exact record that the members sign.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { recordPayload } from "../../attestation/evidence/appraisal.js";
import { decodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import type { ActivationTrust } from "../../attestation/evidence/tpm/activation.js";
import { verdictInWords } from "../../attestation/evidence/words.js";
import {
  ATTESTATION_REASON,
  type AttestationRecord,
  attestationToSign,
  decodeAttestationPayload,
  encodeAttestationRecord,
  expectPassed,
} from "../../ca/core/attestation-record.js";
import {
  type Enrolling,
  attestationNonce,
  encodeAttestationRequest,
  signAttestationClaim,
} from "../../attestation/core/attestation-request.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { SignedDrlHead } from "../../ca/core/drl.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { ATTESTATION_PATH } from "../../attestation/core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { GatherError } from "../../committee/core/gather.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import type { Mesh } from "../mesh/mesh.js";
import { askInRounds } from "../mesh/rounds.js";
import { signByBls } from "../mesh/swarm-signing.js";
import type { EvidenceSource } from "../../attestation/client/evidence-source.js";

export interface AttestationOptions {
  readonly source: EvidenceSource;
  /** Encoded appraisal policy. */
  readonly policy: Uint8Array;
  /** Returns the newest revocation head, verified. */
  readonly head: () => Promise<SignedDrlHead>;
  /** The certified key, or before the first certificate the manifest key. */
  readonly signer: DeviceIdentity;
  /** The certificate, or the place in the manifest. */
  readonly identity: Uint8Array | Enrolling;
  /** The key that the record is about. */
  readonly key: DeviceKey;
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

export interface ObtainedRecord extends AttestationRecord {
  readonly encoded: Uint8Array;
}

/** Returns the data needed to verify the committee's TPM activation statements. */
export function activationTrust({ mesh, checks }: Pick<IssuanceContext, "mesh" | "checks">): ActivationTrust {
  const { externalAad, generation, keys } = mesh.trust;
  return { externalAad, generation, groupKey: keys.bls, bls: checks.bls };
}

/**
 * Submits the machine's evidence to the committee and returns the signed attestation record.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; EvidenceError or Refusal if the
 * evidence is not genuine; errors of the source; the signal's reason
 */
export async function obtainRecord(context: IssuanceContext, options: AttestationOptions): Promise<ObtainedRecord> {
  const { store, mesh, checks } = context;
  const { source, policy, signer, identity, key, attempts, signal } = options;
  const { index } = store.provisioning;
  const policyHash = policyDigest(policy);
  const record = await askInRounds(context, { attempts, signal }, async () => {
    // Fetch the head in every round: it may have expired, or the group keys may have changed.
    const head = await options.head();
    const { externalAad } = mesh.trust;
    const nonce = attestationNonce(head, { index, key, policyHash }, externalAad);
    const { kind, evidence } = await source(nonce, signal, decodePolicy(policy));
    const payload = recordPayload({ index, key, kind, evidence, policy, head, trust: activationTrust(context) });
    const hashes = { policyHash, evidenceHash: sha256(evidence), recordHash: sha256(payload) };
    const other = isSameKey(key, signer.key) ? undefined : key;
    const body = async (channelBinding: Uint8Array): Promise<Uint8Array> => {
      const fields = { head, kind, ...hashes, channelBinding, identity, key: other };
      const claim = await signAttestationClaim(fields, signer, externalAad);
      return encodeAttestationRequest({ claim, policy, evidence });
    };
    const message = attestationToSign(externalAad, payload);
    const signed = { message, digest: coseStatementDigest(message) };
    const signature = await signByBls(mesh, ATTESTATION_PATH.verdict, { signed, body, signal }, checks);
    return { ...decodeAttestationPayload(payload), encoded: encodeAttestationRecord(payload, signature) };
  });
  if (record.reason === ATTESTATION_REASON.accepted) await returnRecord(mesh, record.encoded, signal);
  return record;
}

/**
 * Sends a passing record to t members, so that an honest signer has its signature. Dishonest or failing signers could
 * otherwise keep the record out of the log (docs/protocol/attestation.md, section 4).
 * @throws the signal's reason
 */
async function returnRecord(mesh: Mesh, record: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
  const request = { method: "POST", path: ATTESTATION_PATH.record, body: record } as const;
  try {
    await mesh.ask(mesh.quorum.t, (member, stop) => mesh.request(member, { ...request, signal: stop }), { signal });
  } catch (error) {
    // The record is valid anyway, and is logged if t of its signers report it.
    if (!(error instanceof GatherError)) throw error;
  }
}

/**
 * Checks that the machine has passed its attestation, and explains a failure in words.
 * @throws SwarmkeepError `not-attested` for a record with a negative verdict
 */
export function expectSatisfied(record: AttestationRecord): void {
  expectPassed(record, verdictInWords(record));
}
