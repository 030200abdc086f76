/** Signs proposals (`src/committee/client/proposals`), each only if this validator's operator approved it. */
import { type PartialAnswer, type StatementRequest, decodeStatementRequest } from "../../core/api.js";
import { statementDigest, acceptingContract, isForContract } from "../../../base/statements/eip712.js";
import { expectApproval } from "./approvals.js";
import type { MeshContext } from "../mesh-context.js";
import type { SigningStatus } from "../signing-status.js";

/** Returns the digest of a statement for the current contract that accepts it, or for the mesh. */
export function governedDigest(context: MeshContext, { name, values }: StatementRequest): Uint8Array {
  const separator = isForContract(name)
    ? context.placeSeparator(acceptingContract(name))
    : context.separators[acceptingContract(name)];
  return statementDigest(separator, name, values);
}

/** @param folder `approvals` of the data folder @throws SwarmkeepError `not-approved`, and those of `SigningStatus` */
export async function coSignStatement(
  context: MeshContext,
  signingStatus: SigningStatus,
  folder: string,
  body: Uint8Array,
): Promise<PartialAnswer> {
  const statement = decodeStatementRequest(body);
  const digest = governedDigest(context, statement);
  await expectApproval(folder, digest, statement);
  return signingStatus.inOffice().signer.partial(digest);
}
