/**
 * A registrar's record of the versions that it has invalidated or shortened, in `shards/withdrawn/FLEET-VERSION.json`.
 * The ledger of a local mesh goes back with a restore, and this record then shows what to repeat.
 */
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import type { MapName } from "../../core/messages.js";

/** The state of a version after its withdrawal. */
export interface Withdrawal extends MapName {
  /** Tells the version from another one of the same number. */
  readonly validFrom: number;
  readonly validUntil: number;
  readonly graceSeconds: number;
  readonly isInvalidated: boolean;
}

const STORED = v.object({
  ...v.each(["fleetId", "subject", "version", "validFrom", "validUntil", "graceSeconds"], v.count),
  isInvalidated: v.boolean(),
});

const placeOf = (folder: string): string => join(folder, "withdrawn");
const pathOf = (folder: string, { fleetId, version }: MapName): string =>
  join(placeOf(folder), `${fleetId}-${version}.json`);

async function stateOf({ contracts }: MeshLedger, { fleetId, subject, version }: MapName): Promise<Withdrawal> {
  const { terms, invalidated: isInvalidated } = await contracts.shards.mapOf(fleetId, subject, version);
  const [validFrom, validUntil] = [Number(terms.validFrom), Number(terms.validUntil)];
  return { fleetId, subject, version, validFrom, validUntil, graceSeconds: Number(terms.graceSeconds), isInvalidated };
}

/** Marks the record as complete from now on. A folder without it may have had withdrawals. */
export async function beginWithdrawals(folder: string): Promise<void> {
  await makeFolder(placeOf(folder));
}

export function hasWithdrawals(folder: string): boolean {
  return existsSync(placeOf(folder));
}

/** Records a version as the ledger has it now. @param folder the registrar's folder `shards` */
export async function noteWithdrawal(ledger: MeshLedger, folder: string, name: MapName): Promise<void> {
  const state = await stateOf(ledger, name);
  if (state.validFrom !== 0) await keepWithdrawal(folder, state);
}

/** Stores a withdrawal, unless the folder has a stricter one of the same version, or one of a later start. */
export async function keepWithdrawal(folder: string, withdrawal: Withdrawal): Promise<void> {
  const known = await readWithdrawal(pathOf(folder, withdrawal));
  if (known !== undefined && known.validFrom >= withdrawal.validFrom && !isStricter(withdrawal, known)) return;
  await beginWithdrawals(folder);
  await writeAtomically(pathOf(folder, withdrawal), `${JSON.stringify(withdrawal)}\n`);
}

function isStricter(one: Withdrawal, other: Withdrawal): boolean {
  if (one.validFrom !== other.validFrom || other.isInvalidated) return false;
  return one.isInvalidated || one.validUntil < other.validUntil || one.graceSeconds < other.graceSeconds;
}

/** Skips a damaged file, which must not hide the others. */
async function readWithdrawal(path: string): Promise<Withdrawal | undefined> {
  const content = await readIfPresent(path, 1_024).catch(() => undefined);
  return content && v.tryJson(STORED, content);
}

/** Returns the recorded withdrawals of all fleets, by fleet and version. */
export async function readWithdrawals(folder: string): Promise<Withdrawal[]> {
  const found: Withdrawal[] = [];
  for (const name of await readdir(placeOf(folder)).catch(() => [])) {
    const one = /^\d+-\d+\.json$/.test(name) ? await readWithdrawal(join(placeOf(folder), name)) : undefined;
    if (one !== undefined) found.push(one);
  }
  return found.sort((a, b) => a.fleetId - b.fleetId || a.version - b.version);
}

export function removeWithdrawal(folder: string, name: MapName): Promise<void> {
  return rm(pathOf(folder, name), { force: true });
}

/** Returns the withdrawals whose versions the ledger has in an earlier state, with times that it accepts. */
export async function lostWithdrawals(ledger: MeshLedger, recorded: readonly Withdrawal[]): Promise<Withdrawal[]> {
  const lost: Withdrawal[] = [];
  for (const one of recorded) {
    const present = await stateOf(ledger, one);
    if (!isStricter(one, present)) continue;
    const validUntil = Math.min(one.validUntil, present.validUntil);
    lost.push({ ...one, validUntil, graceSeconds: Math.min(one.graceSeconds, present.graceSeconds) });
  }
  return lost;
}
