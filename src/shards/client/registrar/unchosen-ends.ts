/**
 * Finds the versions whose end of retention nobody is known to have chosen, so that the registrar keeps their keys
 * beyond it: those with the default of 90 days, and those that a restored folder has missed. The key file has
 * only dates, so `shards/unchosen-FLEET.json` lists these versions. If it is lost, they are found again.
 */
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { type FleetKey, MAXIMUM_KEY_BYTES, type RetainedVersion } from "../../keys/fleet-key.js";
import { MAXIMUM_RETAIN_SECONDS, WHILE_IN_FORCE } from "../../keys/retention.js";
import { type Run, keptRuns } from "./shard-folder.js";
import { isKnownRetention } from "./shard-settings.js";

const STORED = v.object({
  /** The newest version that has been examined. */
  examined: v.count,
  unchosen: v.array(v.count),
});
type Stored = v.InferOutput<typeof STORED>;

interface Versions {
  readonly key: FleetKey;
  /** The folder's versions that are on the ledger. */
  readonly runs: readonly Run[];
}

const pathOf = (folder: string, fleetId: number): string => join(folder, `unchosen-${fleetId}.json`);

async function readStored(folder: string, fleetId: number): Promise<Stored | undefined> {
  return v.tryJson(STORED, await readIfPresent(pathOf(folder, fleetId), MAXIMUM_KEY_BYTES));
}

/** Whether an end is that of the longest retention, or zero, which has never been a default. */
const needsNoChoice = ({ until }: RetainedVersion, now: number): boolean =>
  until === WHILE_IN_FORCE || until > now + MAXIMUM_RETAIN_SECONDS / 2;

/** Returns a test for the versions whose keys outlast their date. It includes those that are not examined yet. */
function keptBeyond({ examined, unchosen }: Stored, runs: readonly Run[], now: number) {
  const listed = new Set(unchosen);
  return (one: RetainedVersion): boolean => {
    if (needsNoChoice(one, now)) return false;
    if (one.version <= examined) return listed.has(one.version);
    const run = runs.find(({ version }) => version === one.version);
    return run === undefined || !isKnownRetention(run, run.retainSeconds);
  };
}

/**
 * Returns the versions that may be erased at their date. The caller holds the fleet's lock.
 * @param begun the version that is being generated
 */
export async function erasableVersions(
  { ledger, folder }: { readonly ledger: MeshLedger; readonly folder: string },
  { key, runs }: Versions,
  now: number,
  begun?: Run,
): Promise<RetainedVersion[]> {
  const [stored, newest] = [await readStored(folder, key.fleetId), runs.at(-1)];
  const before = stored ?? { examined: 0, unchosen: [] };
  const examined = Math.max(before.examined, newest?.version ?? 0);
  const unchosen: number[] = [];
  // A choice of 90 days confirms the dates that the default has set.
  for (const one of newest?.isRetentionChosen ? [] : key.versions.filter(keptBeyond(before, runs, now))) {
    const isChosen = stored === undefined && (await hasChosenRetention(ledger, one, runs));
    if (one.version <= examined && !isChosen) unchosen.push(one.version);
  }
  const after = { examined, unchosen };
  if (JSON.stringify(after) !== JSON.stringify(stored))
    await writeAtomically(pathOf(folder, key.fleetId), `${JSON.stringify(after)}\n`);
  const isKept = keptBeyond(after, begun === undefined ? runs : [...runs, begun], now);
  return key.versions.filter((one) => !isKept(one));
}

/** Whether the ledger shows that a version, whose settings the folder has dropped, has a retention that it still knows. */
async function hasChosenRetention(ledger: MeshLedger, one: RetainedVersion, runs: readonly Run[]): Promise<boolean> {
  const known = runs.filter((run) => isKnownRetention(run, run.retainSeconds));
  if (known[0] === undefined) return false;
  const { terms } = await ledger.contracts.shards.mapOf(known[0].fleetId, 0, one.version);
  const seconds = one.until - Number(terms.validUntil + terms.graceSeconds);
  return known.some(({ retainSeconds }) => retainSeconds === seconds);
}

/** Returns the key with the dates that count, for a delegate or a device. It needs neither the ledger nor the lock. */
export async function withRealEnds(folder: string, { key, runs }: Versions, now: number): Promise<FleetKey> {
  const isKept = keptBeyond((await readStored(folder, key.fleetId)) ?? { examined: 0, unchosen: [] }, runs, now);
  const extended = (one: RetainedVersion): RetainedVersion => ({ ...one, until: one.until + MAXIMUM_RETAIN_SECONDS });
  return { ...key, versions: key.versions.map((one) => (isKept(one) ? extended(one) : one)) };
}

/** Whether the registrar keeps keys of a fleet beyond their date. It needs no passphrase. */
export async function keepsUnchosen(folder: string, fleetId: number): Promise<boolean> {
  const stored = await readStored(folder, fleetId);
  if (stored !== undefined) return stored.unchosen.length > 0;
  return (await keptRuns(folder, fleetId)).some((run) => run.isOnLedger && !isKnownRetention(run, run.retainSeconds));
}
