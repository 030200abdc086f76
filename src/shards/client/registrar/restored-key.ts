/**
 * Keeps a restored folder from reviving a delegated key that was replaced after its backup. The opening keys that
 * holders store for the newest version show whether that version came from the folder's chain.
 */
import { dirname, join } from "node:path";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { wipe } from "../../../base/runtime/kdf.js";
import { ShardError } from "../../core/errors.js";
import { decodeHolders } from "../../core/shard-map.js";
import { deviceRoot, deviceShardKeys, shardId } from "../../keys/derivation.js";
import { type ShardEntry, decodeEntry } from "../../keys/entry.js";
import { openingKey, wipeFleetKey } from "../../keys/fleet-key.js";
import { holdersOf } from "../../keys/placement.js";
import { OPENING_INDEX } from "../../keys/retention.js";
import { openShard } from "../../keys/shard.js";
import { type Run, readEntries, runFolder } from "./shard-folder.js";
import { type HolderAccess, openHolders } from "./shard-holders.js";
import { type RetentionAccess, readRetention } from "./shard-retention.js";

type MasterAccess = Pick<RetentionAccess, "source" | "meshId"> & HolderAccess;

/** Names the restore after which a fleet's key was last replaced. A later restore makes the note meaningless. */
const notePath = (folder: string, fleetId: number): string => join(folder, `replaced-${fleetId}.txt`);

/** Records that a fleet's chain is newer than the last restore. @param folder the registrar's folder `shards` */
export async function noteReplacement(folder: string, fleetId: number): Promise<void> {
  const restored = await restoredAt(dirname(folder));
  if (restored !== undefined) await writeAtomically(notePath(folder, fleetId), `${restored}\n`);
}

/**
 * Checks a restored folder before it generates a version. It refuses if the folder lacks the ledger's newest version.
 * If that version is younger than the backup, a holder has to show that it came from the folder's chain.
 * @param next the version that is about to be generated
 * @param now seconds since 1970
 * @throws SwarmkeepError `delegated-key-outdated`
 */
export async function expectCurrentKey(
  access: RetentionAccess & HolderAccess,
  { fleetId, version: next }: Pick<Run, "fleetId" | "version">,
  now: number,
): Promise<void> {
  const restored = await restoredAt(dirname(access.folder));
  if (restored === undefined) return;
  if (Buffer.from((await readIfPresent(notePath(access.folder, fleetId))) ?? []).toString() === `${restored}\n`) return;
  const { key, runs } = await readRetention(access, fleetId, now);
  try {
    const run = runs.at(-1);
    // An unfinished version has passed this check, and `--replace` would refuse until it is finished.
    if (run === undefined || key.next > next) return;
    if (run.version < next - 1) throw outdated(fleetId, next - 1);
    const retained = key.versions.find(({ version }) => version === run.version);
    if (run.retainSeconds === undefined) return;
    if (retained === undefined && run.isFetched) throw outdated(fleetId, run.version);
    if (retained === undefined) return;
    for await (const encoded of readEntries(runFolder(access.folder, run), run)) {
      const entry = decodeEntry(encoded);
      const own = openingKey(key.key, retained, entry.device);
      const matches = await compareCopies(access, run, entry, own).finally(() => wipe(own));
      if (matches.includes(false) || (run.isFetched && matches.length === 0)) throw outdated(fleetId, run.version);
      return;
    }
  } finally {
    wipeFleetKey(key);
  }
}

/**
 * Returns whether a holder shows that an entry's salt, and so its retention, was chosen with this master: the opening
 * key of the entry's device is encrypted under a key that derives from both.
 */
export async function isOfMaster(access: MasterAccess, run: Run, entry: ShardEntry): Promise<boolean> {
  return (await compareCopies(access, run, entry, new Uint8Array())).length > 0;
}

/** Returns, for each authentic copy of the opening key of the entry's device, whether it equals `own`. */
async function compareCopies(
  access: MasterAccess,
  run: Run,
  { device, version, salt }: ShardEntry,
  own: Uint8Array,
): Promise<boolean[]> {
  const root = await deviceRoot(access.source, access.meshId, device);
  const keys = deviceShardKeys(root);
  const holders = openHolders(access, decodeHolders(fromHex0x(run.holders)));
  const compare = (shown: Uint8Array): boolean[] => {
    let stored: Uint8Array | undefined;
    try {
      stored = openShard(keys.sealing, { meshId: access.meshId, device, version }, salt, OPENING_INDEX, shown);
      return [equalBytes(stored, own)];
    } catch (error) {
      if (error instanceof ShardError) return [];
      throw error;
    } finally {
      wipe(stored);
    }
  };
  try {
    const id = shardId(keys.naming, version, OPENING_INDEX);
    const answers = await Promise.allSettled(
      holdersOf(id, holders.list, run.replicas).map((holder) => holders.sample(holder, run, [id])),
    );
    const copies = answers.flatMap((answer) => (answer.status === "fulfilled" ? (answer.value.shards[0] ?? []) : []));
    return copies.flatMap(compare);
  } finally {
    holders.close();
    keys.wipe();
    wipe(root);
  }
}

function outdated(fleetId: number, version: number): SwarmkeepError {
  return new SwarmkeepError(
    `the delegated key of fleet ${fleetId} may have been replaced after this folder's backup, and the withdrawn key would open the versions after ${version}`,
    {
      kind: "refused",
      code: "delegated-key-outdated",
      advice: `Restore a newer backup, or run \`swarmkeep shards delegate --fleet ${fleetId} --replace --out FILE\` and distribute the new key. If the master was replaced after the backup, run \`swarmkeep shards replace-master\` instead.`,
      details: { fleetId, version },
    },
  );
}
