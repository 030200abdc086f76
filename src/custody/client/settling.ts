/** The steps after custodians have agreed on a version: it is stored, listed, and then replaces older shares. */
import { storeKey } from "../core/ceremony.js";
import { hasCustomerNonce, positionOf, supersedes } from "../core/plan.js";
import type { CompleteRecord } from "../core/succession.js";
import { type Access, versionsAt } from "./catching-up.js";
import type { EarlierVersions } from "./directory-client.js";
import { toldOf } from "./following.js";
import type { StoredKey } from "./key-folder.js";
import { storeLabel } from "./restoring/labels.js";
import { forgetAttempt } from "./recovery-files.js";

/**
 * Completes an interrupted command: custodians store the version on which they agreed, and then erase older shares. The
 * next command repeats the erasure for custodians that were unreachable.
 * @throws SwarmkeepError as `storeKey`; the key's previous version still signs then
 */
export async function settle(access: Access, name: string): Promise<StoredKey> {
  const { folder, custodians, directory } = access;
  let stored = await withoutSuperseded(access, name);
  if (stored.pending !== undefined) {
    const { record } = stored.pending;
    const receipts = stored.pending.receipts ?? (await storeKey(stored.pending, custodians.coordination(record.plan)));
    if (directory !== undefined) {
      await folder.write(name, { ...stored, pending: { ...stored.pending, receipts } });
      await list(access, { record, receipts }, { previous: stored.record });
    }
    const previous = directory === undefined || stored.record === undefined ? {} : { previous: stored.record };
    stored = {
      record,
      pending: undefined,
      unfinished: { receipts, custodians: toldOf(record, stored.record), ...previous },
    };
    await folder.write(name, stored);
    await forgetAttempt(folder, name, record);
    // `learnKeys` repeats this for a custodian that has missed it.
    await Promise.allSettled(record.plan.custodians.map((target) => storeLabel(access, target, name, record)));
  }
  const { record, unfinished } = stored;
  if (record === undefined || unfinished === undefined) return stored;
  const { receipts, steps = [] } = unfinished;
  if (directory !== undefined) {
    // A reorganisation could have brought the previous version back.
    const isOwn = record.plan.previous === null || hasCustomerNonce(record.plan);
    const isListed =
      (isOwn || (await directory.reader.accepts(record))) && (await list(access, { record, receipts }, unfinished));
    // A rival of this repair may be listed, which custodians would erase. The customer's own version supersedes all rivals.
    if (!isListed && !isOwn) {
      stored = { ...stored, unfinished: undefined };
      await folder.write(name, stored);
      return stored;
    }
    if (isListed && !(await directory.isFinal(record))) {
      // The mandate of a new key begins with its receipts, and there are no older shares that they would erase.
      const early = record.plan.previous === null && record.plan.mandate !== undefined ? unfinished.custodians : [];
      await Promise.allSettled(early.map((target) => custodians.finish(target, record, receipts)));
      return stored;
    }
  }
  const told = await Promise.allSettled(
    unfinished.custodians.map(async (target) => {
      // One that left early may be unable to verify the newest version. It refuses the steps that it is past.
      const needed = positionOf(record.plan, target.pin) === undefined ? steps : [];
      for (const step of needed) await custodians.finish(target, step.record, step.receipts).catch(() => undefined);
      await custodians.finish(target, record, receipts);
    }),
  );
  const missing = unfinished.custodians.filter((_, i) => told[i]?.status === "rejected");
  const settled = { ...stored, unfinished: missing.length === 0 ? undefined : { receipts, custodians: missing } };
  if (missing.length < unfinished.custodians.length) await folder.write(name, settled);
  return settled;
}

/** Reads a key, and gives up a stored version that custodians have overtaken while it could not be listed: they have erased it. */
async function withoutSuperseded({ folder, custodians }: Access, name: string): Promise<StoredKey> {
  const stored = await folder.read(name);
  const { record, pending } = stored;
  if (record === undefined || pending?.receipts === undefined) return stored;
  const next = await custodians.successor(record);
  if (next === undefined || !supersedes(next.record.plan, pending.record.plan)) return stored;
  const remaining = { ...stored, pending: undefined };
  await folder.write(name, remaining);
  return remaining;
}

/** Returns whether the ledger has the record afterwards. */
async function list(access: Access, complete: CompleteRecord, earlier: EarlierVersions): Promise<boolean> {
  const after = (version: number): Promise<CompleteRecord[]> => versionsAt(access, complete.record, version);
  return (await access.directory?.list(complete, { ...earlier, after })) ?? false;
}
