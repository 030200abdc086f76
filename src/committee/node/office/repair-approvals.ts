/**
 * The operator's approvals of share repairs (docs/protocol/committee.md, section 1.9). Each is a file in the validator's
 * data folder, which a local command writes without the folder's lock, and which the daemon reads for every request.
 */
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { RepairApproval } from "../../core/repair.js";

const MAXIMUM_BYTES = 4_096;
const APPROVAL = v.object({ account: v.string(), endpoint: v.string(), epoch: v.integer(), expiry: v.integer() });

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
