/** Proves to the validators that a batch of EST clients makes its keys at first boot, as a tightened fleet requires. */
import { lacks } from "../base/compat/peer.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { encodeFirstBootProof } from "../ca/core/first-boot-batch.js";
import { CA_PATH } from "../ca/core/paths.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { type BatchFolder, decodeRecord, manifestOf } from "./batch-folder.js";
import { deliverPatiently, memberErrorsIn } from "./deliveries.js";

/** Members of earlier versions need no proof, and `tighten` sends it again. @throws SwarmkeepError `too-few-validators` */
export async function sendFirstBootProof(
  ledger: MeshLedger,
  validators: Validators,
  batch: BatchFolder,
): Promise<void> {
  const [{ base, deviceClass }, records] = [batch.facts, await batch.records()];
  const path = manifestOf(records, base, deviceClass).path(0);
  const body = encodeFirstBootProof({ base, deviceClass, path, salt: decodeRecord(records, 0).salt });
  try {
    await deliverPatiently(ledger, validators, CA_PATH.firstBootBatches, body, "proof of a first-boot batch");
  } catch (error) {
    if (!memberErrorsIn(error).some((one) => lacks("tightening-routes", one))) throw error;
  }
}
