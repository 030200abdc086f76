/**
 * Replaces a registrar's master for shards (docs/protocol/shards.md, section 11). All fleets are prepared first, in
 * ways that the old master can go on with, and one change of a file then puts the new master in force.
 */
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { wipe } from "../../../base/runtime/kdf.js";
import { readPin } from "../../../base/runtime/passphrase.js";
import type { TokenKeyLocation } from "../../../base/runtime/pkcs11.js";
import { type MeshLedger, blockTime } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import type { RegistrarFolder } from "../../../fleet/registrar-folder.js";
import type { KeySource } from "../../keys/derivation.js";
import { newChain, wipeFleetKey } from "../../keys/fleet-key.js";
import { carryKey, fleetKeyOf } from "./carried-key.js";
import { withFleetLock } from "./fleet-lock.js";
import { newestJoint } from "./joint/versions.js";
import { newestVersion } from "./newest-version.js";
import { noteReplacement } from "./restored-key.js";
import { keptRuns, removeRun } from "./shard-folder.js";
import { draftMaster, openMaster } from "./shard-master.js";
import { type RetentionAccess, fleetsIn, readRetention, retireChain, saveRetention } from "./shard-retention.js";

export interface ReplacementOptions {
  /** A new key in a token. By default the new master is kept like the old one. */
  readonly place?: TokenKeyLocation | undefined;
  /** The old master cannot be opened, so the folder will not open earlier data. */
  readonly isLost?: boolean | undefined;
  readonly pin?: () => Promise<string>;
}

/**
 * Puts a new master in force. Devices change to it with their fleet's next version, if operators have approved it.
 * @param registrar is opened with the folder's lock
 * @returns the fleets that need that version
 * @throws SwarmkeepError `master-not-lost`, `token-key-exists`, `folder-locked`, and the errors of `openMaster`
 */
export async function replaceMaster(
  registrar: RegistrarFolder,
  ledger: MeshLedger,
  { place, isLost = false, pin = readPin }: ReplacementOptions = {},
): Promise<readonly number[]> {
  const folder = await registrar.folder.folder("shards");
  const { fleets } = (await readMeshState(ledger)).projection;
  const own = [...fleets].filter(([, fleet]) => fleet.registrar === registrar.address).map(([id]) => Number(id));
  const all = [...new Set([...own, ...(await fleetsIn(folder))])];
  return withFleetLocks(folder, all, async () => {
    const former = isLost ? await expectLost(registrar, pin) : await openMaster(registrar, pin);
    let successor: KeySource | undefined;
    try {
      const draft = await draftMaster(registrar, place, pin);
      successor = draft.source;
      const access = { sealer: registrar.sealer, folder, source: former ?? successor, meshId: ledger.mesh.meshId };
      const [used, due] = [await fleetsIn(folder), [] as number[]];
      for (const fleetId of all) {
        const newest = await newestVersion(ledger, fleetId);
        const firstVersion = used.includes(fleetId) ? await restartChain(access, ledger, fleetId, newest) : newest + 1;
        const { key } = await fleetKeyOf(access, fleetId);
        await carryKey({ ...access, source: successor }, fleetId, { key, firstVersion }).finally(() => wipe(key));
        // For a joint fleet, the master's approval would withdraw that of its owner.
        if (firstVersion > 1 && own.includes(fleetId) && !(await newestJoint(ledger, fleetId))) due.push(fleetId);
      }
      failpoint("master.before-commit");
      await draft.commit({ keepsPrevious: isLost });
      // Until here, a restored folder has to refuse to generate with a master that may have been replaced.
      for (const fleetId of all) await noteReplacement(folder, fleetId);
      return due;
    } finally {
      await former?.close();
      await successor?.close();
    }
  });
}

function withFleetLocks<T>(folder: string, [first, ...rest]: readonly number[], work: () => Promise<T>): Promise<T> {
  return first === undefined ? work() : withFleetLock(folder, first, () => withFleetLocks(folder, rest, work));
}

/**
 * Stores all that the old master is still needed for, and starts a random opening chain.
 * @param newest the ledger's newest version
 * @returns the first version of that chain
 */
async function restartChain(
  access: RetentionAccess,
  ledger: MeshLedger,
  fleetId: number,
  newest: number,
): Promise<number> {
  const { key, runs } = await readRetention(access, fleetId, await blockTime(ledger.endpoint), newest);
  try {
    for (const run of await keptRuns(access.folder, fleetId)) {
      // An interrupted version cannot be continued under another master, unless only its transaction is missing.
      if (run.validFrom === 0 && !run.isOnLedger) await removeRun(access.folder, run);
      else await retireChain(access, key, run);
    }
    // A version that was never sent has no data, and must not keep its secret: a copy of the old folder has it too.
    const last = key.next - 1;
    const isKept = (await keptRuns(access.folder, fleetId)).some(({ version }) => version >= last);
    const next = last === newest + 1 && !isKept ? last : key.next;
    const versions = key.versions.filter(({ version }) => next === key.next || version !== last);
    await saveRetention(access, { runs, key: { ...key, next, versions, chain: newChain() } });
    return next;
  } finally {
    wipeFleetKey(key);
  }
}

/** Errors that show that the master itself is gone, unlike a wrong PIN or a missing library. */
const LOST: ReadonlySet<string> = new Set([
  "no-shard-master",
  "sealed-file-damaged",
  "folder-damaged",
  "token-absent",
  "token-key-absent",
  "wrong-master",
]);

async function expectLost(registrar: RegistrarFolder, pin: () => Promise<string>): Promise<undefined> {
  try {
    await (await openMaster(registrar, pin)).close();
  } catch (error) {
    if (error instanceof SwarmkeepError && LOST.has(error.code)) return undefined;
    throw error;
  }
  throw new SwarmkeepError(`the master for shards in ${registrar.folder.path} is not lost`, {
    kind: "usage",
    code: "master-not-lost",
    advice: "Leave out --lost, so that this folder still opens earlier sealed data.",
  });
}
