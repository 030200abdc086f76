/**
 * Approves share repairs in the local mesh, whose validators have one operator. The request comes over the channel to a
 * child process, which no copy of a validator's folder can use.
 */
import { join } from "node:path";

import { makeFolder } from "../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import type { ShareRequest } from "../base/runtime/owner.js";
import { approveRepair } from "../committee/node/office/repair-approvals.js";
import { readSettings } from "../daemon/settings.js";
import { gatewayFolder, validatorFolder } from "./validator-folders.js";
import type { Workspace } from "./workspace.js";

/** Short, since the validator repeats its request with each attempt. */
export const OWN_APPROVAL_SECONDS = 60;

/**
 * Approves the repair of the validator in `asking` at the other validators of this machine. Never rejects: a helper
 * without the approval refuses, and the asking validator then reports how to approve by hand.
 */
export async function approveOwnRepair(
  workspace: Workspace,
  asking: string,
  { account, epoch }: ShareRequest,
): Promise<void> {
  // Not the registered address, which a thief of the account key can change.
  const settings = await readSettings(asking).catch(() => undefined);
  if (settings === undefined) return;
  const approval = { account, endpoint: settings.endpoint, epoch, expiry: seconds(systemClock) + OWN_APPROVAL_SECONDS };
  const founding = workspace.validatorPorts.map((_, i) => validatorFolder(workspace, i + 1));
  await Promise.allSettled(
    [...founding, gatewayFolder(workspace)].map(async (helper) => {
      if (helper === asking || !(await hasDataFolder(helper))) return;
      await makeFolder(join(helper, "approvals"));
      await approveRepair(helper, approval);
    }),
  );
}
