/**
 * The batch that contains only a device's successor. Its folder is the whole state of a replacement: it is written
 * before the revocation, and the ledger shows which steps are done.
 */
import { existsSync } from "node:fs";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type BatchFolder, discardBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { LABELS } from "../../fleet/inventory/labels.js";
import { InventoryWriter } from "../../fleet/inventory/inventory-file.js";
import type { InventoryDevice } from "../../fleet/inventory/inventory.js";
import { nextBase, placeOf } from "../../fleet/registrar.js";
import { revokedAlready } from "../../fleet/revocation.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { provisionPlanned } from "../batch-plan.js";
import { batchPath } from "../batches.js";
import type { RegistrarSession } from "../session.js";
import type { Predecessor } from "./lineage.js";
import type { SpareLabels } from "./spare-labels.js";
import type { Way } from "./way.js";

export const successorName = ({ device }: Predecessor): string => `replaces-${device.index}`;

/**
 * Keeps other operations from creating or registering a successor's batch, which would block that replacement.
 * @throws SwarmkeepError `bad-name`
 */
export function expectNoSuccessorName(name: string): void {
  // Some file systems ignore case.
  if (!/^replaces-\d+$/i.test(name)) return;
  throw new SwarmkeepError(`the name ${name} is reserved for the replacement of a device`, {
    kind: "usage",
    code: "bad-name",
    advice: "Choose another name for the batch.",
  });
}

/**
 * Returns the batch of an earlier attempt if it is on the ledger, or if a transaction for it may still be mined.
 * Otherwise it erases that batch, whose keys were never handed out.
 * @throws SwarmkeepError `batch-exists` if another batch has its name
 */
export async function begunSuccessor(
  turn: RegistrarSession,
  ledger: MeshLedger,
  predecessor: Predecessor,
): Promise<BatchFolder | undefined> {
  const [path, { index }] = [batchPath(turn.registrar, successorName(predecessor)), predecessor.device];
  if (!existsSync(path)) return undefined;
  const batch = await openBatchFolder(path);
  if (batch.facts.replaces !== index) {
    throw new SwarmkeepError(`the batch at ${path} is not the successor of device ${index}`, {
      kind: "usage",
      code: "batch-exists",
      advice: "Rename that folder: a replacement needs its name.",
      details: { path },
    });
  }
  if (batch.facts.registered !== undefined) return batch;
  // Read the next index first. Once it has moved, a batch that is not on the ledger can no longer get there.
  const base = await nextBase(ledger);
  const placed = await placeOf(ledger, batch);
  if (placed !== undefined) return placed.batch;
  if (base === batch.facts.base && (await revokedAlready(ledger, [index])).length > 0) return batch;
  await discardBatch(batch);
  return undefined;
}

export async function provisionSuccessor(
  turn: RegistrarSession,
  predecessor: Predecessor,
  { lot }: Way,
  spare: SpareLabels | undefined,
  devicePassphrase: string | undefined,
): Promise<BatchFolder> {
  const { device, batch } = predecessor;
  const { deviceClass, scope, lifetimeSeconds, lastingNames, firstBoot } = batch.facts;
  const order = {
    lots: [lot],
    inventory: inventoryOf(spare ? { ...device, serial: spare.serial, mac: spare.mac } : device),
    replaces: device.index,
    ...(spare && { isSpare: true as const }),
    deviceClass,
    scope,
    lifetimeSeconds,
    ...(lastingNames && { lastingNames }),
    ...(firstBoot && { firstBoot }),
  };
  const plan = { name: successorName(predecessor), count: 1, order, list: undefined, warnings: [] };
  return openBatchFolder((await provisionPlanned(turn, plan, devicePassphrase)).folder);
}

/** Copies a device's row. A device without one gives no inventory, which would change how digits are read as names. */
function inventoryOf(device: InventoryDevice): Uint8Array | undefined {
  const row = [...LABELS.map((label) => device[label] ?? ""), ...Object.values(device.columns)];
  if (row.every((cell) => cell === "")) return undefined;
  const writer = new InventoryWriter();
  writer.add(row);
  return writer.finish(Object.keys(device.columns), device.labelHeadings);
}
