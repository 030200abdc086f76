/** Erases the registrar's secrets of a fleet that are due, whether or not the next version is ever generated. */
import { wipeFleetKey } from "../../keys/fleet-key.js";
import { WHILE_IN_FORCE } from "../../keys/retention.js";
import { type RetentionEnding, giveNotice, readChainMoment } from "./erasure-notices.js";
import { type Run, keptRuns } from "./shard-folder.js";
import { endOf, eraseVersions, readRetention, retireChain, saveRetention } from "./shard-retention.js";
import type { Generator } from "./shard-runs.js";
import { erasableVersions } from "./unchosen-ends.js";

/**
 * Erases the keys of versions whose chosen retention and notice are over, and a chain that earlier software has kept. The
 * caller holds the fleet's lock.
 * @param warn called if a notice begins, or before keys are erased
 */
export async function eraseDue(
  { ledger, sealer, folder, source }: Generator,
  fleetId: number,
  warn: (ending: RetentionEnding) => void,
): Promise<void> {
  // A fleet that has had only joint shards needs no master.
  if ((await keptRuns(folder, fleetId)).length === 0) return;
  const access = { sealer, folder, source, meshId: ledger.mesh.meshId };
  const now = await readChainMoment(ledger.endpoint);
  const retention = await readRetention(access, fleetId, now.time);
  const { key, runs, isStored } = retention;
  try {
    const newest = runs.at(-1);
    if (newest === undefined) return;
    // Storing fixes the end of retention of versions that the key file lacks.
    if (!isStored) await saveRetention(access, retention);
    await retireChain(access, key, newest);
    const versions = [];
    for (const { version, until } of await erasableVersions({ ledger, folder }, retention, now.time)) {
      const isOpenEnded = version === newest.version && until === WHILE_IN_FORCE;
      const end = isOpenEnded ? await endWithoutSuccessor(ledger, newest, now.time) : until;
      if (end !== undefined) versions.push({ version, until: end });
    }
    const next = { ...newest, version: newest.version + 1 };
    const erased = await giveNotice(folder, next, versions, now, warn, { isOnlyNews: true });
    await eraseVersions(access, key, erased, newest);
  } finally {
    wipeFleetKey(key);
  }
}

/**
 * Returns when the newest version's retention of zero has ended; undefined while the version is in force. An
 * invalidation ends it at once. Expiry gets the usual notice, since a wrong clock can cause it.
 */
async function endWithoutSuccessor(ledger: Generator["ledger"], run: Run, now: number): Promise<number | undefined> {
  const { terms, invalidated } = await ledger.contracts.shards.mapOf(run.fleetId, run.subject, run.version);
  if (invalidated) return WHILE_IN_FORCE;
  const end = terms.version === 0n ? endOf(run) : Number(terms.validUntil + terms.graceSeconds);
  return end <= now ? Math.max(end, run.validFrom) : undefined;
}
