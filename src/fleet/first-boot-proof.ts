/** Proves to the validators that a batch makes its keys at first boot, for tightened fleets and for `mesh rekey`. */
import { lacks } from "../base/compat/peer.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { decodeProvisioning } from "../ca/client/provisioning/provisioning.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { type FirstBootProof, encodeFirstBootProof } from "../ca/core/first-boot-batch.js";
import { CA_PATH } from "../ca/core/paths.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { type BatchFolder, FIRST_BOOT_FILE, decodeRecord, manifestOf } from "./batch-folder.js";
import { deliverPatiently, memberErrorsIn } from "./deliveries.js";

/** The agents' shared file has the proof, which saves hashing the whole manifest for each code. */
async function proofOf(batch: BatchFolder): Promise<FirstBootProof> {
  const shared = await readIfPresent(batch.file(FIRST_BOOT_FILE));
  if (shared !== undefined) return decodeProvisioning(shared, batch.file(FIRST_BOOT_FILE)).enrolment;
  const [{ base, deviceClass }, records] = [batch.facts, await batch.records()];
  return {
    base,
    deviceClass,
    path: manifestOf(records, base, deviceClass).path(0),
    salt: decodeRecord(records, 0).salt,
  };
}

/** Members of earlier versions need no proof, and `tighten` sends it again. @throws SwarmkeepError `too-few-validators` */
export async function sendFirstBootProof(
  ledger: MeshLedger,
  validators: Validators,
  batch: BatchFolder,
): Promise<void> {
  const body = encodeFirstBootProof(await proofOf(batch));
  try {
    await deliverPatiently(ledger, validators, CA_PATH.firstBootBatches, body, "proof of a first-boot batch");
  } catch (error) {
    if (!memberErrorsIn(error).some((one) => lacks("tightening-routes", one))) throw error;
  }
}
