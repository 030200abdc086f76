/** Lists all proposal kinds. Each file in `kinds/` defines a kind's command, file format and approval. */
import { ADMISSION } from "./kinds/admission.js";
import { ATTESTED_VALIDATORS } from "./kinds/attested-validators.js";
import { CANCELLATION } from "./kinds/cancellation.js";
import { DISSOLUTION } from "./kinds/dissolution.js";
import { GRANT } from "./kinds/grant.js";
import { GRANT_CANCELLATION } from "./kinds/grant-cancellation.js";
import { HANDOVER } from "./kinds/handover.js";
import { REGISTRAR_REPLACEMENT } from "./kinds/registrar-replacement.js";
import { REKEY } from "./kinds/rekey.js";
import { REMOVAL } from "./kinds/removal.js";
import { RESIZE } from "./kinds/resize.js";
import { REVOCATION } from "./kinds/revocation.js";
import { ROOT_CANCELLATION, ROOT_REPLACEMENT } from "./kinds/root-replacement.js";
import { SUCCESSOR } from "./kinds/successor.js";
import { TRANSFER } from "./kinds/transfer.js";
import { ProposalFields, badStatement } from "./proposal-fields.js";
import type { AnyProposalKind, Proposed } from "./proposal-kind.js";

/** In the order of the commands in the help. */
export const PROPOSAL_KINDS: readonly AnyProposalKind[] = [
  ADMISSION,
  ATTESTED_VALIDATORS,
  CANCELLATION,
  DISSOLUTION,
  GRANT,
  GRANT_CANCELLATION,
  HANDOVER,
  REGISTRAR_REPLACEMENT,
  REKEY,
  REMOVAL,
  RESIZE,
  REVOCATION,
  ROOT_CANCELLATION,
  ROOT_REPLACEMENT,
  SUCCESSOR,
  TRANSFER,
];

/** Returns the kind of a file. @throws SwarmkeepError `bad-statement` */
export function kindOf(text: string): AnyProposalKind {
  const file = new ProposalFields(text);
  const found = PROPOSAL_KINDS.find((kind) => kind.isOf(file));
  if (found === undefined) throw badStatement("kind", file.kind);
  return found;
}

/** Parses a file of any kind. @throws SwarmkeepError `bad-statement`, naming the field */
export function parseProposal(text: string): Proposed {
  const kind = kindOf(text);
  return kind.proposed(kind.parse(text));
}
