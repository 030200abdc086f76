/** A spare: other hardware that takes a device's place, and keeps its own serial number and MAC address. */
import { refused } from "../../base/statements/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import type { InventoryDevice } from "../../fleet/inventory/inventory.js";
import { isSameLabel } from "../../fleet/inventory/labels.js";
import { predecessorsOf, successorBatch } from "../../fleet/inventory/succession.js";
import type { Connection } from "../connections.js";
import { recordedCertificates } from "../enrolments.js";
import type { ReplaceRequest } from "../operations/replace-types.js";
import { conflict, isWithin } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import type { Lineage } from "./lineage.js";
import { type SpareLabels, spareLabels } from "./spare-labels.js";

export interface Spare extends SpareLabels {
  /** Its unused registration in the fleet, which is revoked so that the serial number has one holder. */
  readonly unused: InventoryDevice | undefined;
  readonly warnings: readonly string[];
}

/**
 * Returns undefined if the request has no spare.
 * @throws SwarmkeepError `bad-inventory`, `conflicting-option`, `serial-taken`
 */
export async function spareOf(
  turn: RegistrarSession,
  connection: Connection,
  { inventory, predecessor: { device, fleetId } }: Lineage,
  request: ReplaceRequest,
): Promise<Spare | undefined> {
  const labels = spareLabels(request);
  if (labels === undefined) return undefined;
  const { serial } = labels;
  if (isSameLabel("serial", serial, device.serial))
    throw conflict(
      `${quotedText(serial)} is the serial number of device ${device.index} itself`,
      "Give the spare's serial number, or leave out the spare to replace only the key.",
    );
  if (successorBatch(inventory, device.index)?.facts.registered !== undefined)
    return { ...labels, unused: undefined, warnings: [] };

  const { bitmap } = (await readMeshState(connection.ledger, { contracts: ["revocations"] })).projection;
  const holders = (await inventory.find(serial)).flatMap(({ by, device: one }) =>
    by === "serial" && one.fleetId !== undefined && isWithin(request, one.fleetId) ? one : [],
  );
  const living = holders.filter(({ index }) => !bitmap.isRevoked(index));
  const [unused, second] = living.filter((one) => one.fleetId === fleetId);
  if (unused !== undefined) {
    // A mistyped serial number must not revoke a device that is in use, nor may a replacement end a hold.
    const { index } = unused;
    if (second !== undefined) throw taken(serial, index, `so has device ${second.index}`);
    if (bitmap.isBarred(index)) throw taken(serial, index, "is on hold");
    if (predecessorsOf(inventory, index).length > 0) throw taken(serial, index, "has replaced another device");
    const certificates = await recordedCertificates(turn, connection, fleetId, index);
    if (certificates.length > 0) throw taken(serial, index, "has enrolled");
  }
  return {
    serial,
    // An interrupted call may have revoked the unused registration.
    mac: labels.mac ?? (unused ?? holders.findLast((one) => one.fleetId === fleetId))?.mac,
    unused,
    warnings: living
      .filter((one) => one.fleetId !== fleetId)
      .map((one) => `device ${one.index} of fleet ${one.fleetId} has the spare's serial number too, and stays valid`),
  };
}

function taken(serial: string, index: number, obstacle: string) {
  return refused(
    "serial-taken",
    `device ${index} already has the spare's serial number ${quotedText(serial)}, and ${obstacle}`,
    `Check the serial number. If that device is the spare, run \`swarmkeep revoke --device index:${index}\` first.`,
    { index },
  );
}
