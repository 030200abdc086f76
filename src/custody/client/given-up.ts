/**
 * Cleans up abandoned key creations, which were interrupted after only some custodians had stored their shares. A key
 * version is complete once every one of its custodians has signed a receipt for its shares.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Target } from "../core/mandate.js";
import { type KeyPlan, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { CustodianClient } from "./custodian-client.js";
import type { RecoveryFile } from "./recovery-files.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { isCompleteVersion } from "../core/succession.js";
import type { Addresses } from "./locator.js";

/**
 * Whether an interrupted creation was never completed. The folder alone cannot show this, since it may be a backup
 * taken mid-creation. So custodians with a threshold of shares must answer, and none may prove the key complete.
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
 * Deletes the shares of an abandoned creation, whose public key was never shown, using that attempt's recovery files as
 * approvers. Failures are not retried: leftover shares are useless, and only count against the customer's quota.
 * @param next the plan of the next attempt
 */
export async function deleteGivenUp(
  custodians: CustodianClient,
  record: KeyRecord,
  next: KeyPlan,
  files: readonly RecoveryFile[],
  addresses: Addresses,
): Promise<void> {
  const { keyId, customer, custodians: targets } = record.plan;
  if (files.length === 0 || equalBytes(keyId, next.keyId)) return;
  // Never delete a key that a custodian reports as complete: this folder may be a backup from before its completion.
  const completed = await Promise.allSettled(targets.map((target) => custodians.newest(target, keyId)));
  if (completed.some((one) => one.status === "fulfilled" && one.value !== undefined)) return;
  const digest = recordDigest(record);
  const subject = { record: digest, action: "delete", user: customer, digest } as const;
  const approvers = files.map(({ identity, earlier }) =>
    CustodianClient.following(earlier?.identity ?? identity, addresses),
  );
  const deleteAt = async (target: Target): Promise<void> => {
    for (const approver of approvers) await approver.approve(target, keyId, digest, subject);
    await custodians.delete(target, keyId, false);
  };
  await Promise.allSettled(targets.filter((_, i) => completed[i]?.status === "fulfilled").map(deleteAt));
  for (const approver of approvers) approver.close();
}
