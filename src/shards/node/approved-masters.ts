/**
 * The master that this validator's operator has approved for each fleet (docs/protocol/shards.md, section 11). Only a
 * local command writes these files, in `approvals` of the validator's data folder.
 */
import { join } from "node:path";

import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { QUESTION_NONCE_LENGTH, approvalToSign, masterCode, masterNotApproved } from "../core/master-approval.js";

const pathOf = (approvals: string, fleetId: number): string => join(approvals, `shard-master-${fleetId}`);

/** Stores an approval, which withdraws that of the fleet's previous master. */
export function approveMaster(approvals: string, fleetId: number, code: string): Promise<void> {
  return writeAtomically(pathOf(approvals, fleetId), code);
}

/** Returns the message to sign in answer to a device's question. @throws SwarmkeepError `master-not-approved` */
export async function confirmMaster(
  approvals: string,
  meshId: Uint8Array,
  fleetId: number,
  question: Uint8Array,
): Promise<Uint8Array> {
  const approved = Buffer.from((await readIfPresent(pathOf(approvals, fleetId))) ?? []).toString();
  if (approved === masterCode(question.subarray(0, -QUESTION_NONCE_LENGTH)))
    return approvalToSign(meshId, fleetId, question);
  throw masterNotApproved(fleetId, "this validator's operator has not approved it");
}
