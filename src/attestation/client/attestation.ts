/**
 * Obtains a record of what this machine runs: collects evidence for the network's nonce, and has the members of the committee
 * judge it. The machine judges by itself first, since it has to know the record that the members sign.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { recordPayload } from "../evidence/appraisal.js";
import type { CollectedEvidence } from "../evidence/evidence-file.js";
import { type AttestationPolicy, decodePolicy, policyDigest } from "../evidence/policy.js";
import type { ActivationTrust } from "../evidence/tpm/activation.js";
import { verdictInWords } from "../evidence/words.js";
import {
  ATTESTATION_REASON,
  type AttestationRecord,
  attestationToSign,
  decodeAttestationPayload,
  encodeAttestationRecord,
} from "../../ca/core/attestation-record.js";
import {
  type Enrolling,
  attestationNonce,
  encodeAttestationRequest,
  signAttestationClaim,
} from "../core/attestation-request.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { SignedDrlHead } from "../../ca/core/drl.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { refused } from "../../base/statements/errors.js";
import type { DeviceIdentity } from "../../ca/client/device/identity.js";
import type { IssuanceContext } from "../../ca/client/device/issuance.js";
import { askInRounds } from "../../ca/client/device/rounds.js";
import { signByBls } from "../../ca/client/device/swarm-signing.js";

/** Collects evidence on this machine that is bound to the nonce, 32 bytes. The policy, if any, will judge it. */
export type EvidenceSource = (
  nonce: Uint8Array,
  signal?: AbortSignal,
  policy?: AttestationPolicy,
) => Promise<CollectedEvidence>;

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

/** What verifies the swarm's statements about hardware. */
export function activationTrust({ mesh, checks }: Pick<IssuanceContext, "mesh" | "checks">): ActivationTrust {
  const { externalAad, generation, keys } = mesh.trust;
  return { externalAad, generation, groupKey: keys.bls, bls: checks.bls };
}

/**
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; EvidenceError or Refusal if the
 * evidence is not genuine; errors of the source; the signal's reason
 */
export async function obtainRecord(context: IssuanceContext, options: AttestationOptions): Promise<ObtainedRecord> {
  const { store, mesh, checks } = context;
  const { source, policy, signer, identity, key, attempts, signal } = options;
  const { index } = store.provisioning;
  const policyHash = policyDigest(policy);
  return askInRounds(context, { attempts, signal }, async () => {
    // With every round, since the head may have expired and the mesh may have changed its keys.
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
}

/** @throws SwarmkeepError `not-attested` for a record with a negative verdict */
export function expectSatisfied(record: AttestationRecord): void {
  if (record.reason === ATTESTATION_REASON.accepted) return;
  const { index, reason, detail } = record;
  throw refused(
    "not-attested",
    `device ${index} does not satisfy the policy: ${verdictInWords(record)}`,
    "Restore the approved software, or ask the registrar to approve the new one: `swarmkeep attest policy diff` shows all that differs.",
    { index, reason, detail },
  );
}
