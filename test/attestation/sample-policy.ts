/** An appraisal policy for tests that appraise no evidence. */
import { encodePolicy } from "../../src/attestation/evidence/policy.js";
import { parsePolicyFile } from "../../src/attestation/evidence/policy-file.js";

export const SAMPLE_POLICY = JSON.stringify({
  maximumAge: "1d",
  evidence: { tpm2: { measurements: { attestationKey: [`000b${"11".repeat(32)}`] } } },
});

export const ENCODED_POLICY = encodePolicy(parsePolicyFile(Buffer.from(SAMPLE_POLICY), "policy"));
