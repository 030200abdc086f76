/** Proves to the validators that a batch makes its keys at first boot, for tightened fleets and for renewals after a re-key. */
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { ifValid } from "../ca/client/roots/ledger-roots.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import {
  MAXIMUM_FIRST_BOOT_PROOF_LENGTH,
  checkFirstBootBatch,
  decodeFirstBootProof,
  encodeFirstBootProof,
} from "../ca/core/first-boot-batch.js";
import { CA_PATH } from "../ca/core/paths.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { type BatchFolder, decodeRecord, manifestOf } from "./batch-folder.js";
import { deliverPatiently } from "./deliveries.js";

/** Returns the encoded proof. It is cached in the batch, since it precedes every code and takes the whole manifest. */
export async function firstBootProofOf(batch: BatchFolder): Promise<Uint8Array> {
  const [{ base, count, deviceClass, manifestRoot: root }, file] = [batch.facts, batch.file("first-boot-proof.cbor")];
  const cached = await readIfPresent(file, MAXIMUM_FIRST_BOOT_PROOF_LENGTH);
  if (cached && ifValid(() => (checkFirstBootBatch(decodeFirstBootProof(cached), { base, count, root }), true)))
    return cached;
  const records = await batch.records();
  const path = manifestOf(records, base, deviceClass).path(0);
  const proof = encodeFirstBootProof({ base, deviceClass, path, salt: decodeRecord(records, 0).salt });
  await writeAtomically(file, proof);
  return proof;
}

/** @throws SwarmkeepError `too-few-validators` */
export async function sendFirstBootProof(
  ledger: MeshLedger,
  validators: Validators,
  batch: BatchFolder,
): Promise<void> {
  const body = await firstBootProofOf(batch);
  await deliverPatiently(ledger, validators, CA_PATH.firstBootBatches, body, "proof of a first-boot batch");
}
