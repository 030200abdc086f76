/** Cleans up the records of deleted keys that Swarmkeep 0.2.0 left in custodians' folders. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { type KeyPlan, positionOf } from "../core/plan.js";
import type { CompleteRecord } from "../core/succession.js";
import type { KeptKey } from "./kept-key.js";
import { isSameKey } from "./key-versions.js";
import type { RepairFiles } from "./repair-files.js";

/**
 * Erases proofs about an erased key, and a standby record that another customer sent under the id of a key held here.
 */
export async function eraseStaleMandates(files: RepairFiles, id: string, kept: KeptKey | undefined): Promise<void> {
  const standby = await files.standby(id);
  const isOwn = ({ record }: Pick<CompleteRecord, "record">): boolean =>
    standby !== undefined &&
    isSameKey(record, standby.record) &&
    equalBytes(record.plan.customer, standby.record.plan.customer);
  if (kept === undefined) await files.eraseProofs(id);
  else if (!kept.versions.some(isOwn)) await files.eraseStandby(id);
}

/**
 * Returns the lowest version in another custodian's answer which shows that a key still exists. A custodian with such
 * a folder returns intermediate records of deleted keys, which are older than the version that removed the custodian `pin`.
 */
export function leastLiveVersion(plan: KeyPlan, pin: Uint8Array): number {
  return plan.version + (positionOf(plan, pin) === undefined ? 0 : 1);
}
