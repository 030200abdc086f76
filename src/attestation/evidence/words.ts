/** Describes the verdicts of attestation records in plain text. */
import { ATTESTATION_REASON, type AttestationRecord } from "../../ca/core/attestation-record.js";
import { registerNamed } from "./boot/needs.js";
import { SHA1 } from "./findings.js";
import { EVIDENCE_KINDS } from "./kinds.js";

/** Returns the name that policies use for an evidence kind, or its number if this version does not know the kind. */
export function kindName(number: number): string {
  return EVIDENCE_KINDS.find((kind) => kind.number === number)?.name ?? `kind ${number}`;
}

/** Returns the verdict of a record as a sentence without a full stop. */
export function verdictInWords({
  reason,
  detail,
  kind,
}: Pick<AttestationRecord, "reason" | "detail" | "kind">): string {
  // Software evidence has paths as names, and no events.
  const [name, cause] = kindName(kind) === "software" ? [detail] : detail.split(/: (.*)/);
  if (cause !== undefined) {
    const what =
      registerNamed(name ?? "") === undefined
        ? `the rule ${name} is not satisfied`
        : `the measurement ${name} does not have an approved value`;
    return `${name === SHA1 ? "the policy does not accept SHA-1" : what}: ${cause}`;
  }
  const words = {
    [ATTESTATION_REASON.accepted]: "the machine satisfies the policy",
    [ATTESTATION_REASON.kind]: `the policy does not accept evidence of the kind ${kindName(kind)}`,
    [ATTESTATION_REASON.debug]:
      "the owner of the host can read and change the machine's memory (debug mode or migration)",
    [ATTESTATION_REASON.missing]: `the evidence does not contain the measurement ${detail}, which the policy requires`,
    [ATTESTATION_REASON.measurement]: `the measurement ${detail} does not have an approved value`,
    [ATTESTATION_REASON.version]: `the version of ${detail} is lower than the policy requires`,
    [ATTESTATION_REASON.status]: `the vendor reports the status ${detail} for this platform, which the policy does not accept`,
  };
  return words[reason];
}
