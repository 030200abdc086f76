/**
 * Carries a registrar's later decisions about shards from a replaced folder into the backup that replaces it. No secret
 * is carried, since it may be damaged or sealed under another passphrase. Both paths are folders `shards`.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder } from "../../../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../../../base/runtime/clock.js";
import { type OwnOrder, readOwnOrder, removeOwnOrder, saveOwnOrder } from "./joint/order.js";
import { type Run, keptRuns, readRun, saveRun } from "./shard-folder.js";
import { beginWithdrawals, hasWithdrawals, keepWithdrawal, readWithdrawals } from "./withdrawals.js";

/** A version that begins this far in the future stems from a jump of the clock. */
const JUMP_SECONDS = 3_600;

export interface CarriedShards {
  /** Joint orders from after the backup. */
  readonly orders: readonly OwnOrder[];
  /** Fleets with later versions in the registrar's way, and whether the backup has an earlier one. */
  readonly generated: readonly { readonly fleetId: number; readonly hasEarlier: boolean }[];
  /** Fleets whose files in the replaced folder are damaged. */
  readonly unread: readonly number[];
  readonly isMasterReplaced: boolean;
  /** Whether the ledger goes back, and the replaced folder has no record of its withdrawals. */
  readonly lacksWithdrawals: boolean;
}

/** Has the `run.json` of a fleet's newest version, if the folder has lost that version in a restore. */
const lostPath = (folder: string, fleetId: number): string => join(folder, `lost-${fleetId}`);

export function readLostRun(folder: string, fleetId: number): Promise<Run | undefined> {
  return readRun(lostPath(folder, fleetId));
}

export function removeLostRun(folder: string, fleetId: number): Promise<void> {
  return rm(lostPath(folder, fleetId), { recursive: true, force: true });
}

const namesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);

/** Returns the fleets for which a folder has posted a version, in either way. */
export async function postedFleets(folder: string): Promise<number[]> {
  const numbers = (await namesIn(folder)).flatMap(
    (name) => /^(?:joint-|lost-)?(\d+)(?:\.json|-0-\d+)?$/.exec(name)?.[1] ?? [],
  );
  return [...new Set(numbers.map(Number))].sort((a, b) => a - b);
}

/**
 * Returns the newest version that a folder has posted: an order, or a run in the registrar's way.
 * @param until leaves out runs that begin later, in seconds since 1970
 */
async function lastPosted(folder: string, fleetId: number, until = Infinity): Promise<OwnOrder | Run | undefined> {
  const runs = (await keptRuns(folder, fleetId)).filter(
    ({ isOnLedger, validFrom }) => isOnLedger && validFrom <= until,
  );
  const all = [...runs, (await readLostRun(folder, fleetId)) ?? [], (await readOwnOrder(folder, fleetId)) ?? []].flat();
  return all.sort((a, b) => a.version - b.version).at(-1);
}

/** @param withLedger whether the ledger and the holders go back too, as in a local mesh */
export async function carryShards(replaced: string, restored: string, withLedger: boolean): Promise<CarriedShards> {
  if (hasWithdrawals(replaced)) await beginWithdrawals(restored);
  for (const one of await readWithdrawals(replaced)) await keepWithdrawal(restored, one);
  const [orders, generated, unread] = [[] as OwnOrder[], [] as CarriedShards["generated"][number][], [] as number[]];
  // Devices recover by themselves from the versions of a jump of the clock, and need no higher number to follow them.
  const until = withLedger ? seconds(systemClock) + JUMP_SECONDS : Infinity;
  for (const fleetId of await postedFleets(replaced)) {
    // A damaged folder is the usual reason for a restore, so it must not stop it.
    const later = await lastPosted(replaced, fleetId, until).catch(() => void unread.push(fleetId));
    const earlier = await lastPosted(restored, fleetId).catch(() => undefined);
    if (later === undefined || later.version <= (earlier?.version ?? 0)) continue;
    await makeFolder(restored);
    if ("order" in later) {
      await saveOwnOrder(restored, later);
      await removeLostRun(restored, fleetId);
      orders.push(later);
      continue;
    }
    await removeOwnOrder(restored, fleetId);
    if (!withLedger) continue;
    await saveRun(lostPath(restored, fleetId), later);
    const runs = await keptRuns(restored, fleetId).catch(() => []);
    generated.push({ fleetId, hasEarlier: runs.some(({ isOnLedger }) => isOnLedger) });
  }
  // Each replacement of the master writes these files under new names.
  const known = new Set(await namesIn(restored));
  const isMasterReplaced = (await namesIn(replaced)).some((name) => name.startsWith("carried-") && !known.has(name));
  const lacksWithdrawals = withLedger && !hasWithdrawals(replaced) && (await postedFleets(restored)).length > 0;
  return { orders, generated, unread, isMasterReplaced, lacksWithdrawals };
}
