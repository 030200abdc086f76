/** Approvals by the recovery files of a key. */
import { approveOperation, requestedOperations } from "../../../src/custody/client/approvals.js";
import { deleteKey, pendingChanges, requestChange } from "../../../src/custody/client/changes.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { type KeyAccess, type Rotation, newestRecord, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { connectAs, readRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import type { FakeClock } from "../../../src/base/runtime/clock.js";
import { KEEPER_KEY } from "./keeper.js";

export function recoveryFile({ folder }: KeyAccess, name: string, number = 1): string {
  return `${folder.recovery}/${name}.${number}.recovery.age`;
}

/** Does something as the approver in a file, on the machine of a client. */
export async function asRecovery<T>(
  client: KeyAccess,
  name: string,
  file: string,
  work: (access: KeyAccess, record: KeyRecord) => Promise<T>,
): Promise<T> {
  const access = {
    folder: client.folder,
    custodians: await connectAs(client.folder, name, await readRecoveryFile(file, undefined, KEEPER_KEY)),
  };
  try {
    return await work(access, await newestRecord(access, name));
  } finally {
    access.custodians.close();
  }
}

/** Approves all requested changes and deletions. */
export function approveAll(client: KeyAccess, name: string, number = 1): Promise<void> {
  return asRecovery(client, name, recoveryFile(client, name, number), async (access, record) => {
    for (const { plan } of await pendingChanges(access, record)) await requestChange(access, plan, record);
    for (const one of await requestedOperations(access, record)) {
      if (one.action === "delete") await approveOperation(access, record, one);
    }
  });
}

/** Requests a change, has it approved, and lets its delay pass. */
export async function permit(client: KeyAccess, name: string, rotation: Rotation, clock: FakeClock): Promise<void> {
  await rotateKey(client, name, rotation).catch((error: { code: string }) => {
    if (error.code !== "custody-approval") throw error;
  });
  await approveAll(client, name);
  await clock.advance(1_000 * (await newestRecord(client, name)).plan.policy.deletionDelay);
}

/** Returns the time of the deletion. */
export async function deleteApproved(client: KeyAccess, name: string): Promise<number> {
  const record = await newestRecord(client, name);
  await deleteKey(client, record, false).catch(() => undefined);
  await approveAll(client, name);
  return deleteKey(client, record, false);
}
