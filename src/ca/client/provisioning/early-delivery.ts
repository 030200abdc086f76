/**
 * Deliveries that were copied before `fleet register`. They have the device's key, but not yet the numbers of its fleet
 * and batch, which the ledger assigns.
 */
import { join } from "node:path";

import { equalBytes } from "@noble/curves/utils.js";

import type { Enrolment } from "../../core/request.js";
import { isSameKey } from "../../../base/encoding/same-key.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { openDataFolder } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type Provisioning, decodeProvisioning, encodeProvisioning, DEVICE_ROLE } from "./provisioning.js";

/** Returns whether the file was written after its batch was registered; fleets are numbered from 1. */
export function isFinal({ enrolment }: Pick<Provisioning, "enrolment">): boolean {
  return enrolment.fleetId !== 0;
}

/**
 * Returns the batch and manifest proof for the device's enrolment request.
 * @throws SwarmkeepError `delivery-not-final`
 */
export function finalEnrolment(provisioning: Pick<Provisioning, "enrolment" | "index">): Enrolment {
  if (isFinal(provisioning)) return provisioning.enrolment;
  throw new SwarmkeepError(`the delivery of device ${provisioning.index} was copied before its batch was registered`, {
    kind: "usage",
    code: "delivery-not-final",
    advice:
      "After `fleet register`, copy the device's provisioning.json again, and run `device init --provisioning <file>`.",
    details: { index: provisioning.index },
  });
}

/**
 * Gives a device whose delivery was copied before its batch was registered the final provisioning file. Its key stays.
 * @returns false if the folder has no such device, or the file is that of another device
 * @throws SwarmkeepError those of data folders
 */
export async function completeProvisioning(path: string, final: Provisioning): Promise<boolean> {
  const early = await storedProvisioning(path);
  if (early === undefined || isFinal(early) || !isSameDevice(early, final)) return false;
  const folder = await openDataFolder(path, DEVICE_ROLE);
  try {
    await writeAtomically(folder.file("provisioning.json"), encodeProvisioning(final));
  } finally {
    await folder.close();
  }
  return true;
}

/** Returns the provisioning of the device in a data folder, if there is one. */
export async function storedProvisioning(path: string): Promise<Provisioning | undefined> {
  const file = join(path, "provisioning.json");
  const content = await readIfPresent(file);
  return content && decodeProvisioning(content, file);
}

/**
 * Whether two provisioning files describe the same device. The index is not compared, because it changes if another
 * batch is registered first and takes the planned indexes.
 */
export function isSameDevice(one: Provisioning, other: Provisioning): boolean {
  return (
    equalBytes(one.meshId, other.meshId) &&
    equalBytes(one.rootFingerprint, other.rootFingerprint) &&
    equalBytes(one.enrolment.salt, other.enrolment.salt) &&
    isSameKey(one.enrolment.key, other.enrolment.key)
  );
}
