/** Appraises the machine against a stored copy of its fleet's policy, so that it takes no request to the members. */
import { bytesToHex, randomBytes } from "@noble/hashes/utils.js";

import type { MachineEvidence } from "../../attestation/client/collectors/settings.js";
import { appraise } from "../../attestation/evidence/appraisal.js";
import { evidenceKind } from "../../attestation/evidence/kinds.js";
import { decodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { activationTrust } from "./attestation.js";

const POLICY_FILE = "fleet-policy.cbor";
const NONCE_LENGTH = 32;

export async function keepFleetPolicy({ store }: IssuanceContext, policy: Uint8Array): Promise<void> {
  const path = store.folder.file(POLICY_FILE);
  const stored = await readIfPresent(path);
  if (stored === undefined || !equalBytes(stored, policy)) await writeAtomically(path, policy);
}

interface OwnAppraisal {
  /** Digest of the fleet's policy. */
  readonly digest: string | undefined;
  readonly evidence: () => Promise<MachineEvidence>;
  /** The certified key. */
  readonly key: DeviceKey;
  readonly signal: AbortSignal | undefined;
}

/**
 * Returns whether the machine fails the policy; false if the device has no copy of that policy.
 * @throws errors of the source; EvidenceError or Refusal if the evidence is not genuine
 */
export async function failsFleetPolicy(
  context: IssuanceContext,
  { digest, evidence, key, signal }: OwnAppraisal,
): Promise<boolean> {
  const stored = await readIfPresent(context.store.folder.file(POLICY_FILE));
  if (stored === undefined || bytesToHex(policyDigest(stored)) !== digest) return false;
  const [policy, nonce] = [decodePolicy(stored), randomBytes(NONCE_LENGTH)];
  const { source, identity } = await evidence();
  const collected = await source(nonce, signal, policy);
  const attester = { key: identity?.key ?? key, trust: activationTrust(context) };
  const options = { policy, nonce, time: seconds(context.clock), attester };
  return appraise(evidenceKind(collected.kind), collected.evidence, options).reason !== ATTESTATION_REASON.accepted;
}
