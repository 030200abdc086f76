/**
 * The operator's decisions on share repair (docs/protocol/committee.md, section 1.9). Each is a file in the validator's
 * data folder, which a local command writes without the folder's lock, and which the daemon reads for every request.
 */
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { RepairApproval } from "../../core/repair.js";

/** Only its presence counts, so that damage to its content cannot lift the setting. */
const TIGHTENED_FILE = "tightened";
const MAXIMUM_BYTES = 4_096;
const APPROVAL = v.object({ account: v.string(), endpoint: v.string(), epoch: v.integer(), expiry: v.integer() });

/** Makes the validator in `folder` require an approval before it repairs a share that its seat has acknowledged. */
export function tightenValidator(folder: string): Promise<void> {
  return writeAtomically(join(folder, TIGHTENED_FILE), "Repairs of acknowledged shares need an approval.\n");
}

export async function isValidatorTightened(folder: string): Promise<boolean> {
  return (await readIfPresent(join(folder, TIGHTENED_FILE), MAXIMUM_BYTES)) !== undefined;
}

/** Stores an approval in a data folder that has `approvals`. It replaces an earlier one for the same account. */
export function approveRepair(folder: string, approval: RepairApproval): Promise<void> {
  return writeAtomically(approvalPath(folder, approval.account), `${JSON.stringify(approval, null, 2)}\n`);
}

/** Returns the approval for an account, which may have expired. A damaged file approves nothing. */
export async function readRepairApproval(folder: string, account: string): Promise<RepairApproval | undefined> {
  return v.tryJson(APPROVAL, await readIfPresent(approvalPath(folder, account), MAXIMUM_BYTES));
}

function approvalPath(folder: string, account: string): string {
  return join(folder, "approvals", `repair-${account.toLowerCase()}.json`);
}
