/** The agent's periodic work on the keys of its folder (docs/protocol/custody.md, section 8). */
import { hasCode } from "../../base/runtime/errors.js";
import { isToList, noteUnlisted } from "./catching-up.js";
import { type KeyAccess, followed, isCustomerOf, storedRecord } from "./custody-keys.js";
import { completePending } from "./pending-versions.js";

/**
 * Lists on the ledger the versions that custodians created on their own, and tells custodians to erase older shares.
 * @throws SwarmkeepError `folder-locked`, and errors from `completePending`
 */
export async function keepUp(access: KeyAccess): Promise<void> {
  const { folder, custodians, directory } = access;
  const alarms: unknown[] = [];
  // One custodian's report about a key must not hold up the other keys.
  const complete = (name: string): Promise<unknown> =>
    completePending(access, name).catch((error: unknown) => {
      if (!hasCode(error, "custody-overtaken") && !hasCode(error, "custody-undone")) throw error;
      alarms.push(error);
    });
  for (const { name, record, pending, unfinished } of await folder.all()) {
    // The folder's lock blocks all other writers, so take it only if there is work to do.
    if ((pending === undefined ? unfinished : pending.receipts) !== undefined) await folder.alone(() => complete(name));
    if (record?.plan.mandate === undefined || !isCustomerOf(access, record)) continue;
    // The mandate's `isListed` is false for keys created before the client had a mesh. If it has one now, list those
    // keys too.
    if (!record.plan.mandate.isListed && directory === undefined) continue;
    // Look for a newer version even while an erasure is outstanding: a replaced custodian may never answer again.
    const isBehind = (await custodians.successor(record)) !== undefined;
    if (!isBehind && (pending !== undefined || unfinished !== undefined || !(await isToList(access, record)))) continue;
    await folder.alone(async () => {
      const newest = await followed(access, name, await storedRecord(folder, name), { ifLost: false });
      if (!(await isToList(access, newest))) return;
      await noteUnlisted(access, name);
      await complete(name);
    });
  }
  if (alarms.length > 0) throw alarms[0];
}
