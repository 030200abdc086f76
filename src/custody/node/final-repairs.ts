/**
 * Makes the repair of an unlisted key final (docs/protocol/custody.md, section 8). A refresh that the customer has had
 * stored before a repair would bring the replaced custodian back. Custodians cannot erase it out of order, since a peer
 * may have finished it, so they refresh the repaired key until they have superseded it.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type KeyPlan, needsApproval, positionOf } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { Mandates } from "./mandates.js";
import { ALL_VERSIONS } from "./share-vault.js";

type Steps = Pick<Mandates, "steps">;

/**
 * Whether a stored version could undo a repair before `record`. It is left alone beside an approved change, even one
 * back to former terms, since its client might be unable to follow the custodians from there.
 * @param contenders from `contendersOf`
 */
export async function isUndoable(mandates: Steps, record: KeyRecord, contenders: readonly KeyPlan[]): Promise<boolean> {
  if (record.plan.mandate?.isListed !== false || contenders.length === 0) return false;
  const former = await formerRecords(mandates, record.plan);
  const changes = (one: KeyPlan, before: KeyRecord): boolean =>
    one.previous !== null && equalBytes(one.previous, recordDigest(before)) && needsApproval(one, before.plan);
  const isRefresh = (one: KeyPlan): boolean =>
    former.some(({ plan }) => !needsApproval(one, plan)) && ![...former, record].some((before) => changes(one, before));
  return contenders.every(isRefresh);
}

/**
 * Whether this custodian has joined from standby so recently that its peers may hold versions from before. It never
 * had those, so it leaves the check to the custodians that have stayed, which hold a threshold.
 */
export async function hasJustJoined(mandates: Steps, plan: KeyPlan, pin: Uint8Array): Promise<boolean> {
  const before = plan.mandate?.isListed === false ? (await formerRecords(mandates, plan)).at(-1)?.plan : undefined;
  return before !== undefined && positionOf(before, pin) === undefined && plan.version - before.version < ALL_VERSIONS;
}

/** A damaged file counts as empty, so that it stops no scheduled refresh. */
async function formerRecords(mandates: Steps, { keyId }: KeyPlan): Promise<readonly KeyRecord[]> {
  const steps = await mandates.steps(bytesToHex(keyId)).catch(() => []);
  return steps.map(({ record }) => record);
}
