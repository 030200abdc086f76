/** A handover that the operators of a local mesh of four request. */
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { readIfPresent } from "../../src/base/runtime/atomic-file.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { approveIn } from "../../src/local/local-approvals.js";
import { type LocalMesh, patiently, until } from "../../src/local/local-mesh.js";
import { validatorFolder } from "../../src/local/validator-folders.js";
import { HANDOVER } from "../../src/operator/proposals/kinds/handover.js";
import { note } from "./progress.js";
import { VALIDATORS, logOf } from "./stored-records.js";

/** A member logs this when it has copied all three tables. */
const COPIED = "record of certificates taken over";
const LONGEST_LOG_BYTES = 64 << 20;

/** Has the operators approve the end of the epoch, and returns a function that submits it. */
export async function approveHandover(local: LocalMesh): Promise<() => Promise<unknown>> {
  const { ledger, workspace, operator, running } = local;
  await until(running, "the probation is over", 600, async () => !(await ledger.contracts.groupKeys.inProbation()));
  const proposal = await HANDOVER.propose(ledger, { lifetime: "1d" }, (path) => readFile(path, "utf8"));
  const folders = VALIDATORS.map((number) => validatorFolder(workspace, number));
  await approveIn(folders, HANDOVER.proposed(proposal));
  return () =>
    patiently(async () => {
      const validators = await local.validators();
      return withSender(ledger.endpoint, operator.wallet, (sender) =>
        HANDOVER.submit(ledger, validators, sender, proposal),
      );
    });
}

/** Returns whether a member's log reports the end of its copy. The load's warnings rotate the log every few minutes. */
async function hasLoggedCopy(local: LocalMesh, number: number, message: string): Promise<boolean> {
  for (const path of [logOf(local, number), `${logOf(local, number)}.1`]) {
    const log = await readIfPresent(path, LONGEST_LOG_BYTES);
    if (log !== undefined && Buffer.from(log).includes(message)) return true;
  }
  return false;
}

/** Resolves when all members have copied the previous committee's records. Prints how old their CRLs became. */
export async function untilCopied(local: LocalMesh, maximumSeconds: number, message = COPIED): Promise<void> {
  let oldest = 0;
  const copying = new Set(VALIDATORS);
  await until(local.running, "all members have copied the records", maximumSeconds, async () => {
    await sleep(1_000);
    for (const number of VALIDATORS) {
      const { mtimeMs } = await stat(join(validatorFolder(local.workspace, number), "crl.der"));
      oldest = Math.max(oldest, (Date.now() - mtimeMs) / 1000);
    }
    for (const number of copying) {
      if (!(await hasLoggedCopy(local, number, message))) continue;
      copying.delete(number);
      note(`validator ${number} has copied the records`);
    }
    return copying.size === 0;
  });
  note(`the longest time without a new CRL at a validator: ${oldest.toFixed(0)} s`);
}
