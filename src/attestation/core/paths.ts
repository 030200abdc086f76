/** Paths of attestation's routes (docs/protocol/http.md, section 1). */

export const ATTESTATION_PATH = {
  verdict: "/v1/attestation",
  /** Takes a passing record with the committee's signature, which a device returns to the members. */
  record: "/v1/attestation/record",
  /** Activates the attestation key of a TPM (src/attestation/evidence/tpm/activation.ts). */
  tpmActivation: "/v1/attestation/tpm",
  /** Returns a fleet's current appraisal policy, given its SHA-256 in hex. */
  appraisalPolicy: "/v1/attestation/policy",
  /** Returns the revision of the appraisal rules that the member implements. Swarmkeep 0.7.0 asks for it. */
  revision: "/v1/attestation/revision",
  /** Lets a registrar test a policy before setting it (`policy-trial.ts`). */
  trial: "/v1/attestation/trial",
  leaves: "/v1/attestation/leaves",
  /** Returns a page of the deadline table, given its root in hex and `from` (`attestation-deadlines.ts`). */
  deadlines: "/v1/attestation/deadlines",
  /** Routes that members use among themselves (`attestation-batches.ts`, `verdict-check.ts`). */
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
