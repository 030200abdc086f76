/** Approves proposals in the local mesh. One person operates all validators, so each approves without a question. */
import { join } from "node:path";

import { makeFolder } from "../base/runtime/atomic-file.js";
import { approve } from "../committee/node/signing/approvals.js";
import { type Proposed, proposedDigest } from "../operator/proposals/proposal-kind.js";

/** @param folders the data folders of the validators */
export async function approveIn(folders: readonly string[], proposed: Proposed): Promise<void> {
  for (const folder of folders) {
    const approvals = join(folder, "approvals");
    await makeFolder(approvals);
    await approve(approvals, proposedDigest(proposed), proposed.request);
  }
}
