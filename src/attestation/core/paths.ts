/** Paths of attestation's routes (docs/protocol.md, section 9). */
export const ATTESTATION_PATH = {
  verdict: "/v1/attestation",
  /** Activates the attestation key of a TPM (src/attestation/evidence/tpm/activation.ts). */
  tpmActivation: "/v1/attestation/tpm",
  /** With the SHA-256 of a fleet's current appraisal policy in hexadecimal digits: the policy. */
  appraisalPolicy: "/v1/attestation/policy",
  /** The revision of the rules by which a member judges (`member-revision.ts`). */
  revision: "/v1/attestation/revision",
  /** For registrars (`policy-trial.ts`). */
  trial: "/v1/attestation/trial",
  leaves: "/v1/attestation/leaves",
  /** With a root in hexadecimal digits, and `from`: a page of deadlines (`attestation-deadlines.ts`). */
  deadlines: "/v1/attestation/deadlines",
  /** Between members (`attestation-batches.ts`, `verdict-check.ts`). */
  pending: "/v1/attestation/pending",
  batch: "/v1/attestation/batch",
  verdictCheck: "/v1/attestation/check",
  /** Anonymous credentials (`anonymous/messages.ts`); the last three are for members. */
  credential: "/v1/credential",
  credentialClaims: "/v1/credential/claims",
  credentialPeriod: "/v1/credential/period",
  credentialContribution: "/v1/credential/contribution",
  credentialKey: "/v1/credential/key",
  credentialDealings: "/v1/credential/dealings",
} as const;
