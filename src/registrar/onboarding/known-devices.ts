/** Compares the list of a request with the devices of its named fleet, and stores the list's changes. */
import { join } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { updateDeviceSettings } from "../../fleet/device-settings.js";
import type { BatchFolder } from "../../fleet/batch-folder.js";
import { type Comparison, compareList } from "../../fleet/inventory/comparison.js";
import { knownBatches } from "../../fleet/inventory/known-batches.js";
import { changedInventory, saveInventory } from "../../fleet/inventory/stored-rows.js";
import { expectSameColumns } from "../../fleet/needed-columns.js";
import { storedSerials } from "../../fleet/serial-file.js";
import { hasDeviceSettings } from "../../fleet/settings-plan.js";
import type { Connection } from "../connections.js";
import type { RegistrarSession } from "../session.js";
import { settingWarnings, settingsContext } from "../settings.js";
import type { OnboardPlan } from "./plan.js";

type ChangedRows = Map<number, readonly (string | null)[]>;

export interface FleetComparison extends Comparison {
  /** With `update`: the cells to store, by batch and device. */
  readonly updates: ReadonlyMap<BatchFolder, ChangedRows>;
}

/**
 * Needs no passphrase, and changes nothing.
 * @param fleetId undefined for a fleet that does not exist yet
 * @throws SwarmkeepError `similar-serial`, `label-moved`, `bad-inventory`, `unknown-fleet`, and as `expectSameColumns`
 */
export async function compareWithFleet(
  folder: string,
  fleetId: number | undefined,
  { rows, request }: OnboardPlan,
): Promise<FleetComparison> {
  // A mistyped name would register all devices again, as a second fleet.
  if (fleetId === undefined && request.update === true) {
    throw new SwarmkeepError(`this registrar has no fleet named ${request.name} to update`, {
      kind: "usage",
      code: "unknown-fleet",
      advice: "Correct the name, or create the fleet without --update.",
    });
  }
  const all = fleetId === undefined || rows.length === 0 ? [] : await knownBatches(join(folder, "batches"));
  const batches = all.map((one) => one.folder).filter(({ facts }) => facts.registered?.fleetId === fleetId);
  batches.sort((one, other) => one.facts.base - other.facts.base);
  const serials = fleetId === undefined ? new Map() : (await storedSerials(folder, fleetId)).serials;
  const [isApplied, updates] = [request.update === true, new Map<BatchFolder, ChangedRows>()];
  const options = { isApplied, allowsSimilar: request.allowSimilarSerials === true };
  const comparison = await compareList(rows, { batches, serials }, options, (batch, index, cells) => {
    if (isApplied) updates.set(batch, (updates.get(batch) ?? new Map()).set(index, cells));
  });
  if (fleetId !== undefined) for (const batch of updates.keys()) await expectSameColumns(folder, fleetId, batch, rows);
  return { ...comparison, updates };
}

/**
 * Stores the changed cells, and sends the names that follow from them. Each batch changes as a whole, and a repetition
 * completes the others. The caller has the folder turn.
 * @returns warnings
 */
export async function updateFleet(
  turn: RegistrarSession,
  { ledger, validators }: Connection,
  fleetId: number,
  { rows }: OnboardPlan,
  { updates }: FleetComparison,
): Promise<string[]> {
  // All are built first, so that a refusal leaves every batch as it was.
  const inventories = new Map<BatchFolder, Uint8Array>();
  for (const [batch, changed] of updates) inventories.set(batch, await changedInventory(batch, rows, changed));
  for (const [batch, inventory] of inventories) await saveInventory(batch, inventory);
  // Also without changes, since an interrupted call may have stored cells without sending their names.
  if (!(await hasDeviceSettings(turn.folder, fleetId))) return [];
  const context = { ...settingsContext(ledger, turn.registrar), validators };
  return settingWarnings(await updateDeviceSettings(context, { fleetId }));
}
