/** Errors of evidence and of the data with which it is checked. */
import { SwarmkeepError } from "../../base/statements/errors.js";

/**
 * - `evidence-forged`: a signature or digest in the evidence does not match its data.
 * - `evidence-untrusted`: the evidence is not certified by a pinned root of its vendor.
 * - `evidence-unbound`: the evidence was made for another request.
 * - `evidence-expired`: a certificate or other collateral of the evidence is not valid at this time.
 * - `evidence-revoked`: the vendor revoked a certificate of the evidence.
 * - `evidence-unsupported`: the evidence has a version or algorithm that this version of Swarmkeep does not know.
 */
export type EvidenceErrorCode =
  | "evidence-forged"
  | "evidence-untrusted"
  | "evidence-unbound"
  | "evidence-expired"
  | "evidence-revoked"
  | "evidence-unsupported";

const ADVICE: Readonly<Record<EvidenceErrorCode, string>> = {
  "evidence-forged":
    "Collect the evidence again on the machine itself. If it fails again, treat the machine as compromised.",
  "evidence-untrusted": "Send the complete chain of certificates from the vendor of the hardware.",
  "evidence-unbound":
    "Collect new evidence for the nonce of the current request. If the TPM has another key than the certificate, run `swarmkeep device renew --tpm` first.",
  "evidence-expired": "Fetch the vendor's current certificates and collateral, and check the clock.",
  "evidence-revoked": "Do not trust the machine. Ask its vendor for the reason.",
  "evidence-unsupported": "Use a format that docs/protocol/attestation.md lists, or a newer version of Swarmkeep.",
};

export class EvidenceError extends SwarmkeepError {
  override readonly name = "EvidenceError";
  declare readonly code: EvidenceErrorCode;

  /** @param field dotted path of the part of the evidence */
  constructor(code: EvidenceErrorCode, field: string, problem: string, cause?: unknown) {
    super(`${field}: ${problem}`, { kind: "refused", code, advice: ADVICE[code], details: { field }, cause });
  }
}
