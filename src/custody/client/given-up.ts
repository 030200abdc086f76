/** Creations that were interrupted after some custodians had stored their shares, and that the client begins anew. */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Target } from "../core/mandate.js";
import { type KeyPlan, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { CustodianClient } from "./custodian-client.js";
import type { RecoveryFile } from "./recovery-files.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { isCompleteVersion } from "../core/succession.js";

/**
 * Whether the key of an interrupted creation was never completed. A backup that was made during the creation cannot know that, so
 * custodians with a threshold of its shares have to answer, and none may prove that it is complete.
 */
export async function isGivenUp(custodians: CustodianClient, record: KeyRecord): Promise<boolean> {
  const { keyId, threshold, custodians: targets } = record.plan;
  const answers = await Promise.allSettled(targets.map((target) => custodians.newest(target, keyId)));
  const isProven = answers.some(
    (one) => one.status === "fulfilled" && one.value && isCompleteVersion(one.value, record, nativeSignatures),
  );
  const answering = targets.filter((_, i) => answers[i]?.status === "fulfilled");
  return !isProven && shareCount({ custodians: answering }) >= threshold;
}

/**
 * Requests the deletion of a first version whose public key was never printed, and approves it with the recovery files that the next
 * attempt moves aside. It is not repeated: shares that stay are worthless, and take only a place of this customer.
 * @param next the plan of the next attempt
 */
export async function deleteGivenUp(
  custodians: CustodianClient,
  record: KeyRecord,
  next: KeyPlan,
  files: readonly RecoveryFile[],
): Promise<void> {
  const { keyId, customer, custodians: targets } = record.plan;
  if (files.length === 0 || equalBytes(keyId, next.keyId)) return;
  // A folder from a backup may not know that the key was completed.
  const completed = await Promise.allSettled(targets.map((target) => custodians.newest(target, keyId)));
  if (completed.some((one) => one.status === "fulfilled" && one.value !== undefined)) return;
  const digest = recordDigest(record);
  const subject = { record: digest, action: "delete", user: customer, digest } as const;
  const approvers = files.map(({ identity, earlier }) => new CustodianClient(earlier?.identity ?? identity));
  const deleteAt = async (target: Target): Promise<void> => {
    for (const approver of approvers) await approver.approve(target, keyId, digest, subject);
    await custodians.delete(target, keyId, false);
  };
  await Promise.allSettled(targets.filter((_, i) => completed[i]?.status === "fulfilled").map(deleteAt));
  for (const approver of approvers) approver.close();
}
