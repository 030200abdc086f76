/** Signs proposals (`src/operator/proposals`), each only if this validator's operator approved it. */
import { type PartialAnswer, type StatementRequest, decodeStatementRequest } from "../../core/api.js";
import { statementDigest, acceptingContract, isForContract } from "../../../base/statements/eip712.js";
import { refused } from "../../../base/statements/errors.js";
import { ANY_GRANT, approvalName } from "../../core/open-transfer.js";
import { expectApproval, isApproved } from "./approvals.js";
import type { MeshContext } from "../mesh-context.js";
import type { SigningStatus } from "../signing-status.js";

/** Returns the digest of a statement for the current contract that accepts it, or for the mesh. */
export function governedDigest(context: MeshContext, { name, values }: StatementRequest): Uint8Array {
  const separator = isForContract(name)
    ? context.placeSeparator(acceptingContract(name))
    : context.separators[acceptingContract(name)];
  return statementDigest(separator, name, values);
}

/**
 * Returns this member's partial signature on a proposal's statement, if its operator has approved it.
 * @param folder `approvals` of the data folder
 * @param newestRecovery reads the number of the root CA's newest request for a recovery
 * @throws SwarmkeepError `not-approved`, `no-recovery`, and those of `SigningStatus`
 */
export async function coSignStatement(
  context: MeshContext,
  signingStatus: SigningStatus,
  folder: string,
  body: Uint8Array,
  newestRecovery: () => Promise<bigint>,
): Promise<PartialAnswer> {
  const statement = decodeStatementRequest(body);
  const digest = governedDigest(context, statement);
  if (!(await isForApprovedRecipient(context, signingStatus, folder, statement)))
    await expectApproval(folder, digest, statement);
  if (statement.name === "RecoveryCancellation") expectRequested(statement, await newestRecovery());
  return signingStatus.governing().signer.partial(digest);
}

/**
 * An operator can approve without the ledger. A cancellation has no expiry, so a signature for a future request could be
 * kept until the keys are really lost.
 */
function expectRequested({ values }: StatementRequest, newest: bigint): void {
  const number = values["number"] as bigint;
  if (number <= newest) return;
  throw refused(
    "no-recovery",
    `the root CA has not made request ${number} for a recovery`,
    "Propose the cancellation when `swarmkeep mesh status` shows the request. If it does, repeat the command.",
  );
}

async function isForApprovedRecipient(
  context: MeshContext,
  { projection }: SigningStatus,
  folder: string,
  { name, values }: StatementRequest,
): Promise<boolean> {
  const grant = name === "FleetTransfer" ? projection.grants.get(values["grantId"] as bigint) : undefined;
  if (grant === undefined) return false;
  const open = { name, values: { ...values, grantId: ANY_GRANT } };
  return isApproved(folder, approvalName(open, governedDigest(context, open), grant.registrar), open);
}
