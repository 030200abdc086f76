/** All kinds of evidence. Each is a file in `kinds/` and a line here. */
import { EvidenceError } from "./errors.js";
import type { EvidenceKind } from "./evidence.js";
import { nitro } from "./kinds/nitro.js";
import { PSA } from "./kinds/psa.js";
import { sevSnp } from "./kinds/sev-snp.js";
import { sgx } from "./kinds/sgx.js";
import { SOFTWARE } from "./kinds/software.js";
import { tdx } from "./kinds/tdx.js";
import { TPM2 } from "./kinds/tpm2.js";

export const EVIDENCE_KINDS: readonly EvidenceKind[] = [TPM2, sevSnp(), sgx(), tdx(), nitro(), SOFTWARE, PSA];

/** Looks up a kind of evidence by its number. @throws EvidenceError `evidence-unsupported` */
export function evidenceKind(number: number): EvidenceKind {
  const found = EVIDENCE_KINDS.find((kind) => kind.number === number);
  if (found !== undefined) return found;
  throw new EvidenceError("evidence-unsupported", "evidence", `has the unknown kind ${number}`);
}
