/**
 * The master that this validator's operator has approved for each fleet (docs/protocol/shards.md, section 11). Only a
 * local command writes these files, in `approvals` of the validator's data folder.
 */
import { readdir, stat, utimes } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import {
  QUESTION_NONCE_LENGTH,
  approvalToSign,
  isMasterCode,
  masterCode,
  masterNotApproved,
} from "../core/master-approval.js";

const pathOf = (approvals: string, fleetId: number): string => join(approvals, `shard-master-${fleetId}`);

/** Stores an approval, which withdraws that of the fleet's previous master. */
export function approveMaster(approvals: string, fleetId: number, code: string): Promise<void> {
  return writeAtomically(pathOf(approvals, fleetId), code);
}

async function approvedFleets(approvals: string): Promise<number[]> {
  const names = await readdir(approvals).catch(() => []);
  return names.flatMap((name) => /^shard-master-(\d+)$/.exec(name)?.[1] ?? []).map(Number);
}

async function approvedCode(approvals: string, fleetId: number): Promise<string> {
  return Buffer.from((await readIfPresent(pathOf(approvals, fleetId))) ?? []).toString();
}

/**
 * Copies the approvals that were given after a backup into its restored folder, and returns the changed codes by fleet.
 * Approvals have no numbers, so the times of their files order them. Damaged ones are skipped.
 * @param backedUpAt seconds since 1970
 */
export async function carryApprovedMasters(
  replaced: string,
  restored: string,
  backedUpAt: number,
): Promise<Map<number, string>> {
  const changed = new Map<number, string>();
  for (const fleetId of await approvedFleets(replaced)) {
    const code = await approvedCode(replaced, fleetId).catch(() => "");
    if (!isMasterCode(code)) continue;
    const { mtime } = await stat(pathOf(replaced, fleetId));
    if (mtime.getTime() < 1_000 * backedUpAt) continue;
    if (code !== (await approvedCode(restored, fleetId))) changed.set(fleetId, code);
    await makeFolder(restored);
    await approveMaster(restored, fleetId, code);
    await utimes(pathOf(restored, fleetId), mtime, mtime);
  }
  return changed;
}

/** Dates unpacked approvals back to their backup, so that they do not override those of a later backup. */
export async function dateApprovedMasters(approvals: string, backedUpAt: number): Promise<void> {
  for (const fleetId of await approvedFleets(approvals))
    await utimes(pathOf(approvals, fleetId), backedUpAt, backedUpAt);
}

/** Returns the message to sign in answer to a device's question. @throws SwarmkeepError `master-not-approved` */
export async function confirmMaster(
  approvals: string,
  meshId: Uint8Array,
  fleetId: number,
  question: Uint8Array,
): Promise<Uint8Array> {
  const approved = await approvedCode(approvals, fleetId);
  if (approved === masterCode(question.subarray(0, -QUESTION_NONCE_LENGTH)))
    return approvalToSign(meshId, fleetId, question);
  throw masterNotApproved(fleetId, "this validator's operator has not approved it");
}
