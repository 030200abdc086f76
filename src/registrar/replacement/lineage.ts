/** Finds the device that a request replaces, its successor if one was begun, and the keys that it has had. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type BatchFolder, decodeRecord, openBatchFolder } from "../../fleet/batch-folder.js";
import { type FactoryChoice, factoryChoiceOf } from "../../fleet/factory-choice.js";
import { type Inventory, type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import { LABELS, isSameLabel } from "../../fleet/inventory/labels.js";
import { predecessorsOf } from "../../fleet/inventory/succession.js";
import { revokedAlready } from "../../fleet/revocation.js";
import { listedKeyHash } from "../../fleet/tls-only-keys.js";
import { batchPath } from "../batches.js";
import type { Connection } from "../connections.js";
import { findToChange } from "../devices.js";
import { recordedCertificates } from "../enrolments.js";
import type { ReplaceRequest } from "../operations/replace-types.js";
import type { RegistrarSession } from "../session.js";
import { spareLabels } from "./spare-labels.js";

/** A registered device with the files of its batch. */
export interface Predecessor {
  readonly device: InventoryDevice;
  readonly fleetId: number;
  readonly batch: BatchFolder;
  readonly factory: FactoryChoice;
}

export interface Lineage {
  readonly inventory: Inventory;
  readonly predecessor: Predecessor;
  readonly warnings: readonly string[];
}

/** @throws SwarmkeepError `no-batch`, and the errors of `findDevices` and `recordedCertificates` */
export async function lineageOf(
  turn: RegistrarSession,
  connection: Connection,
  request: ReplaceRequest,
): Promise<Lineage> {
  const spare = spareLabels(request);
  const { devices, warnings } = await findToChange(turn, [request.device], request);
  const [{ index, by }] = devices as [(typeof devices)[number]];
  const inventory = await openInventory(turn.folder);
  const named = await predecessorAt(turn, inventory, index);
  const { replaces } = named.batch.facts;
  const label = LABELS.find((one) => one === by);
  if (replaces === undefined || label === undefined) return { inventory, predecessor: named, warnings };
  // The earlier request cannot have named its device by a label that only the spare has.
  const earlier = await inventory.device(replaces, { fleetId: named.fleetId });
  const isInherited = earlier === undefined || isSameLabel(label, earlier[label], named.device[label]);
  // In doubt, the name means the successor: a replacement too many costs an index, and one too few leaves a leaked key.
  const isRepeated =
    isInherited &&
    (spare !== undefined
      ? isSameLabel("serial", spare.serial, named.device.serial)
      : (await revokedAlready(connection.ledger, [index])).length === 0 &&
        (await recordedCertificates(turn, connection, named.fleetId, index)).length === 0);
  return { inventory, predecessor: isRepeated ? await predecessorAt(turn, inventory, replaces) : named, warnings };
}

async function predecessorAt(turn: RegistrarSession, inventory: Inventory, index: number): Promise<Predecessor> {
  const device = await inventory.device(index);
  if (device?.fleetId === undefined) {
    throw new SwarmkeepError(`this folder has no registered batch with device ${index}`, {
      kind: "usage",
      code: "no-batch",
      advice: "Check the index, or restore the device's batch from a backup. `swarmkeep revoke` needs no batch.",
      details: { index },
    });
  }
  const batch = await openBatchFolder(batchPath(turn.registrar, device.batch));
  return { device, fleetId: device.fleetId, batch, factory: await factoryChoiceOf(batch, index) };
}

export async function listedHashOf(batch: BatchFolder, index: number): Promise<string> {
  return bytesToHex(listedKeyHash(decodeRecord(await batch.someRecords(index - batch.facts.base, 1), 0)));
}

/**
 * Refuses a key that the device, or one that it has replaced, has in its manifest, as its factory key, or in a
 * certificate that validators still retain.
 * @param keyHash in hexadecimal
 * @throws SwarmkeepError `same-key`
 */
export async function expectNewKey(
  turn: RegistrarSession,
  connection: Connection,
  { inventory, predecessor }: Lineage,
  keyHash: string,
): Promise<void> {
  for (const index of [predecessor.device.index, ...predecessorsOf(inventory, predecessor.device.index)]) {
    const { device, fleetId, batch, factory } = await predecessorAt(turn, inventory, index);
    const certificates = await recordedCertificates(turn, connection, fleetId, device.index);
    const used = [await listedHashOf(batch, device.index), factory.keyHash && bytesToHex(factory.keyHash)];
    if ([...used, ...certificates.map(({ key }) => key)].includes(keyHash)) throw sameKey(device.index);
  }
}

function sameKey(index: number): SwarmkeepError {
  return new SwarmkeepError(`the new key is a key of device ${index}, so a thief of that device may have it`, {
    kind: "usage",
    code: "same-key",
    advice: "Nothing was changed. Generate another key on the device, and give its public key or certificate.",
    details: { index },
  });
}
