/** Lets a joint fleet's commands run without a master, and without the PIN of its token. */
import { hasCode } from "../../../../base/runtime/errors.js";
import { type MeshLedger, withLedger } from "../../../../committee/client/ledger.js";
import type { RegistrarFolder } from "../../../../fleet/registrar-folder.js";
import { newestVersion } from "../newest-version.js";
import { type Master, openMaster } from "../shard-master.js";
import { readOwnOrder } from "./order.js";
import { newestJoint } from "./versions.js";

/**
 * Returns the master for work on a fleet. For a joint fleet it is opened at its first use, which is the erasure of keys
 * from before the change, or a return to the registrar's way.
 * @throws the errors of `openMaster`, unless the fleet is joint or has no shards
 */
export async function masterFor(registrar: RegistrarFolder, fleetId: number, becomesJoint = false): Promise<Master> {
  if (becomesJoint || (await readOwnOrder(registrar.folder.file("shards"), fleetId))) return onDemand(registrar);
  try {
    return await openMaster(registrar);
  } catch (error) {
    if (!hasCode(error, "no-shard-master")) throw error;
    const needsNone = async (ledger: MeshLedger): Promise<boolean> =>
      (await newestVersion(ledger, fleetId)) === 0 || (await newestJoint(ledger, fleetId)) !== undefined;
    if (await withLedger(registrar.mesh, needsNone)) return onDemand(registrar);
    throw error;
  }
}

function onDemand(registrar: RegistrarFolder): Master {
  let opening: Promise<Master> | undefined;
  const open = (): Promise<Master> =>
    (opening ??= openMaster(registrar).catch((error: unknown) => {
      // Other failures last, since a daemon that repeats a wrong PIN would lock the token.
      if (hasCode(error, "no-shard-master")) opening = undefined;
      throw error;
    }));
  const opened = async (): Promise<Master | undefined> => opening?.catch(() => undefined);
  return {
    mac: async (message) => (await open()).mac(message),
    refresh: async () => (await opened())?.refresh(),
    close: async () => (await opened())?.close(),
  };
}
