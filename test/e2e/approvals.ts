/** Approvals of operators without a process for each, where the command that stores them is not the subject. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { parseProposal } from "../../src/operator/proposals/kinds.js";
import { proposedDigest } from "../../src/operator/proposals/proposal-kind.js";
import { approve } from "../../src/committee/node/signing/approvals.js";
import { succeed } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";

/** Stores what `swarmkeep validator approve` would. @param statement path of a proposal */
export async function storeApprovals(validators: readonly ValidatorProcess[], statement: string): Promise<void> {
  const proposed = parseProposal(await readFile(statement, "utf8"));
  for (const { place } of validators) {
    await makeFolder(join(place.folder, "approvals"));
    for (const request of [proposed.request, ...proposed.further]) {
      await approve(join(place.folder, "approvals"), proposedDigest(proposed, request), request);
    }
  }
}

/** The first operator runs the command, which has to accept this kind of statement; the others' approvals are stored. */
export async function approveAt([first, ...others]: readonly ValidatorProcess[], statement: string): Promise<void> {
  await succeed(["validator", "approve", `--data=${first?.place.folder}`, `--statement=${statement}`, "--yes"]);
  await storeApprovals(others, statement);
}
