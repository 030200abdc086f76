/** The interface that every collector of evidence implements. */

import type { CollectedEvidence } from "../evidence/evidence-file.js";
import type { AttestationPolicy } from "../evidence/policy.js";

/**
 * Collects evidence on this machine that commits to the 32-byte nonce. `policy`, if given, is the policy against which
 * the evidence will be appraised.
 */
export type EvidenceSource = (
  nonce: Uint8Array,
  signal?: AbortSignal,
  policy?: AttestationPolicy,
) => Promise<CollectedEvidence>;
